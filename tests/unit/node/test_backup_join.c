/* Tests how a log job continues after the segments of other writers. */
#include "node/backup/internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define HISTORY 7
#define SHIPPED 10

static char dir[64];
static struct objstore *store;

static int set_up(void **state)
{
    char url[128];

    (void)state;
    (void)snprintf(dir, sizeof(dir), "/tmp/chorad-backup-join-XXXXXX");
    if (mkdtemp(dir) == NULL)
        return -1;
    (void)snprintf(url, sizeof(url), "file://%s", dir);
    return objstore_open(&store, url, NULL, NULL);
}

static int tear_down(void **state)
{
    (void)state;
    objstore_close(store);
    return file_remove_tree(dir, NULL);
}

static void put_segment(uint64_t first, uint64_t last)
{
    struct backup_envelope segment = {
        .object = {BACKUP_SEGMENT, .history = HISTORY, .first = first,
                   .last = last, .revision = 1, .time_ms = 1},
        .term = 1,
        .plain_size = 1024,
        .body = bytes_of_string("never read"),
    };
    struct buf marks = {0};

    backup_put_mark(&marks, (struct backup_mark){last, 1, 1});
    segment.marks = bytes_of(marks.data, marks.len);
    assert_int_equal(backup_put(store, &segment, NULL), 0);
    buf_close(&marks);
}

/* The base is not encrypted. */
static void put_base(uint64_t index)
{
    struct backup_envelope base = {.object = {BACKUP_BASE, .history = HISTORY,
                                              .first = index, .last = index}};

    assert_int_equal(objstore_put(store, backup_name_of(&base.object).text,
                                  bytes_of("", 0), NULL),
                     0);
    base.object.kind = BACKUP_MANIFEST;
    assert_int_equal(backup_put(store, &base, NULL), 0);
}

/* Returns whether an audit after the check needs a base, although there is one at SHIPPED.
 * The job has no WAL, so it accepts the segments, which must end at `last`. */
static bool needs_base_after_check(uint64_t last)
{
    const struct upload_settings settings = {.wal_dir = dir};
    struct log_job job = {.settings = &settings,
                          .objstore = store,
                          .history = HISTORY,
                          .commit = {last, 1},
                          .shipped = SHIPPED,
                          .checked = SHIPPED};
    struct errmsg msg = {""};

    put_base(SHIPPED);
    assert_int_equal(log_job_check(&job, &msg), 0);
    assert_int_equal(job.shipped, last);
    assert_true(job.must_audit);
    assert_int_equal(log_job_audit(&job, &msg), 0);
    return job.result.audit.needs_base;
}

static void adjacent_segment_needs_no_base(void **state)
{
    (void)state;
    put_segment(SHIPPED + 1, 20);
    assert_false(needs_base_after_check(20));
}

static void gap_without_a_marker_needs_a_base(void **state)
{
    (void)state;
    put_segment(SHIPPED + 2, 20);
    assert_true(needs_base_after_check(20));
}

static void gap_between_segments_needs_a_base(void **state)
{
    (void)state;
    put_segment(SHIPPED + 1, 15);
    put_segment(18, 20);
    assert_true(needs_base_after_check(20));
}

/* It may be a clone's. The reported damage shows that the job has read it. */
static void overlapping_segment_is_compared(void **state)
{
    const struct backup_object object = {
        BACKUP_SEGMENT, .history = HISTORY, .first = SHIPPED + 1,
        .last = 12,     .revision = 1,      .time_ms = 1};

    (void)state;
    assert_int_equal(objstore_put(store, backup_name_of(&object).text,
                                  bytes_of_string("damaged"), NULL),
                     0);
    put_segment(SHIPPED + 1, 15);
    put_segment(16, 20);
    assert_true(needs_base_after_check(20));
}

/* The successor's segments are pruned, so only its base shows that the keys differ.
 * The member was paused, and has not yet learned that it no longer leads. */
static void former_leader_yields_to_a_base_with_other_keys(void **state)
{
    struct metric bytes = {0};
    const struct upload_settings settings = {
        .wal_dir = dir, .keys = 1, .bytes = &bytes};
    struct log_job job = {.settings = &settings,
                          .objstore = store,
                          .step = PLANNER_LOG_CHECK,
                          .leads = true,
                          .led_ns = clock_mono_ns() - 4 * NS_PER_S,
                          .history = HISTORY,
                          .commit = {SHIPPED + 1, 1},
                          .shipped = SHIPPED - 2,
                          .checked = SHIPPED - 2};
    struct errmsg msg = {""};

    (void)state;
    put_base(SHIPPED);
    assert_int_equal(log_job_run(&job, &msg), ERR_STOPPED);
    assert_int_equal(job.shipped, SHIPPED - 2);
}

/* Retention has removed all segments, and the previous leader has failed after its newest base. */
static void log_resumes_after_the_base_that_it_had_reached(void **state)
{
    const struct upload_settings settings = {.wal_dir = dir};
    struct log_job job = {.settings = &settings,
                          .objstore = store,
                          .history = HISTORY,
                          .commit = {30, 1}};
    struct errmsg msg = {""};

    (void)state;
    put_base(SHIPPED);
    put_base(20);
    assert_int_equal(log_job_join(&job, &msg), 0);
    assert_int_equal(job.shipped, SHIPPED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            log_resumes_after_the_base_that_it_had_reached, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            former_leader_yields_to_a_base_with_other_keys, set_up, tear_down),
        cmocka_unit_test_setup_teardown(overlapping_segment_is_compared, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(adjacent_segment_needs_no_base, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(gap_without_a_marker_needs_a_base,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(gap_between_segments_needs_a_base,
                                        set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
