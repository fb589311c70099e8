/* Tests how undo turns a time into a revision, on backups with chosen marks. */
#include "cmd/undo/from_backup.h"

#include "chorad/base/file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define HISTORY 7
#define NOW_MS 100000

struct lab {
    char *dir;
    struct backup_location location;
};

static void list_object(struct lab *lab, struct backup_object object)
{
    object.history = HISTORY;
    assert_int_equal(backup_catalog_add(&lab->location.catalog,
                                        backup_name_of(&object).text, 1, NULL),
                     0);
}

/* Undo reads only the names of a base. */
static void add_base(struct lab *lab, struct backup_mark at)
{
    struct backup_object base = {.kind = BACKUP_BASE,
                                 .first = at.index,
                                 .last = at.index,
                                 .revision = at.revision,
                                 .time_ms = at.time_ms};

    list_object(lab, base);
    base.kind = BACKUP_MANIFEST;
    list_object(lab, base);
}

static void add_segment(struct lab *lab, uint64_t first, uint64_t previous_term,
                        struct backup_mark middle, struct backup_mark end)
{
    struct backup_envelope segment = {.object = {.kind = BACKUP_SEGMENT,
                                                 .history = HISTORY,
                                                 .first = first,
                                                 .last = end.index,
                                                 .revision = end.revision,
                                                 .time_ms = end.time_ms},
                                      .previous_term = previous_term,
                                      .term = 2,
                                      .plain_size = 1000,
                                      .body = bytes_of_string("unread")};
    struct buf marks = {0};

    backup_put_mark(&marks, middle);
    backup_put_mark(&marks, end);
    segment.marks = bytes_of(marks.data, marks.len);
    assert_int_equal(backup_put(lab->location.store, &segment, NULL), 0);
    list_object(lab, segment.object);
    buf_close(&marks);
}

#define MARK(index, revision, ms) ((struct backup_mark){index, revision, ms})

/* Revision 1 at 1 s, 5 at 2 s and 10 at 3 s. */
static int open_lab(void **state)
{
    struct lab *lab = mem_zalloc(sizeof(*lab));
    char *url;

    assert_int_equal(tool_make_temp_dir("test", &lab->dir, NULL), 0);
    url = mem_printf("file://%s", lab->dir);
    assert_int_equal(objstore_open(&lab->location.store, url,
                                   &(struct objstore_options){0}, NULL),
                     0);
    free(url);
    add_base(lab, MARK(1, 1, 1000));
    add_segment(lab, 2, 2, MARK(5, 5, 2000), MARK(10, 10, 3000));
    *state = lab;
    return 0;
}

static int close_lab(void **state)
{
    struct lab *lab = *state;
    int err = file_remove_tree(lab->dir, NULL);

    location_close(&lab->location);
    free(lab->dir);
    free(lab);
    return err;
}

/* `expected` is "REVISION near REVISION", or a part of the error. */
static void expect_revision(struct lab *lab, uint64_t time_ms,
                            uint64_t cluster_revision, const char *expected)
{
    struct backup_location *location = &lab->location;
    struct undo_time query = {.time_ms = time_ms,
                              .now_ms = NOW_MS,
                              .cluster_revision = cluster_revision};
    struct errmsg msg = {""};

    if (location->history == NULL) {
        backup_catalog_finish(&location->catalog);
        location->history = backup_catalog_find(&location->catalog, HISTORY);
    }
    if (undo_backup_find_time(location, &query, &msg) == 0)
        (void)err_set(&msg, 0, "%d near %d", (int)query.mark.revision,
                      (int)query.near_revision);
    if (strstr(msg.text, expected) == NULL)
        fail_msg("%d ms gives \"%s\", not \"%s\"", (int)time_ms, msg.text,
                 expected);
}

static void finds_times_within_the_log(void **state)
{
    expect_revision(*state, 999, 99, "before the start");
    expect_revision(*state, 1900, 99, "1 near 0");
    expect_revision(*state, 2000, 99, "5 near 0");
    expect_revision(*state, 2999, 99, "5 near 10");
}

static void needs_an_idle_cluster_after_the_log(void **state)
{
    expect_revision(*state, 3000, 11, "has not reached");
    expect_revision(*state, 9000, 11, "has not reached");
    expect_revision(*state, 9000, 10, "10 near 0");
}

/* Entries without a revision show that the time was reached, also after an election. */
static void accepts_a_later_mark_with_the_same_revision(void **state)
{
    add_segment(*state, 11, 0, MARK(11, 10, 5000), MARK(12, 10, 6000));
    expect_revision(*state, 4000, 99, "10 near 0");
}

static void refuses_a_gap(void **state)
{
    add_base(*state, MARK(20, 20, 6000));
    add_segment(*state, 21, 2, MARK(21, 21, 7000), MARK(22, 22, 8000));
    expect_revision(*state, 2500, 99, "5 near 0");
    expect_revision(*state, 4000, 99, "in a gap of the backup");
    expect_revision(*state, 7500, 99, "21 near 0");
}

static void refuses_times_of_a_restart(void **state)
{
    add_segment(*state, 11, 0, MARK(20, 20, 8000), MARK(21, 20, 9000));
    expect_revision(*state, 4000, 20, "restarted or changed");
    expect_revision(*state, 8500, 20, "20 near 0");
}

static void refuses_times_of_a_clock_that_was_ahead(void **state)
{
    add_segment(*state, 11, 2, MARK(15, 15, 2 * NOW_MS),
                MARK(20, 20, 2 * NOW_MS));
    expect_revision(*state, 4000, 20, "clock was ahead");
    expect_revision(*state, 2500, 20, "5 near 0");
}

#define LAB_TEST(test)                                                         \
    cmocka_unit_test_setup_teardown(test, open_lab, close_lab)

int main(void)
{
    const struct CMUnitTest tests[] = {
        LAB_TEST(finds_times_within_the_log),
        LAB_TEST(needs_an_idle_cluster_after_the_log),
        LAB_TEST(accepts_a_later_mark_with_the_same_revision),
        LAB_TEST(refuses_a_gap),
        LAB_TEST(refuses_times_of_a_restart),
        LAB_TEST(refuses_times_of_a_clock_that_was_ahead),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
