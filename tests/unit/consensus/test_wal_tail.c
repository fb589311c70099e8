/* Tests a reader that keeps only the tail. test_wal_property.c compares it with a model. */
#include "chorad/base/log.h"
#include "wal_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>
/* After the standard ones it needs. */
#include <cmocka.h>

static int setup(void **state)
{
    struct wal_fixture *f = calloc(1, sizeof(*f));

    wal_fixture_init(f, 64 * 1024);
    f->options.unsafe_no_fsync = true;
    f->options.tail_only = true;
    wal_fixture_create(f);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    wal_fixture_close(*state);
    free(*state);
    return 0;
}

static void append_change(struct wal_fixture *f, uint64_t index, size_t len)
{
    struct raft_entry entry = wal_fixture_entry(1, index, len);
    struct wal_batch batch = {.entries = &entry, .entry_count = 1};

    entry.type = RAFT_ENTRY_CONF_CHANGE;
    assert_int_equal(wal_append(f->wal, &batch, &f->msg), 0);
    raft_entry_unref(&entry);
}

static int sum_lengths(void *sum, const struct raft_entry *entry,
                       struct errmsg *msg)
{
    (void)msg;
    *(uint64_t *)sum += entry->len;
    return 0;
}

/* An export writes the hard state only after all entries. */
static void empty_entries_count_toward_the_bytes(void **state)
{
    struct wal_fixture *f = *state;

    wal_fixture_append(f, 1, 1, 20000, 0, 0);
    wal_fixture_append(f, 2, 20001, 20001, 0, 20001);
    f->options.keep = (struct wal_keep){UINT64_MAX, 12800};
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_int_equal(f->contents.entry_count, 100);
    assert_int_equal(wal_contents_check_applied(&f->contents, 7, 1, &f->msg),
                     0);
    assert_int_equal(wal_contents_check_applied(&f->contents, 7, 2, &f->msg),
                     ERR_CORRUPT);
}

static void uncommitted_entries_are_kept(void **state)
{
    struct wal_fixture *f = *state;

    wal_fixture_append(f, 1, 1, 500, 1000, 100);
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_int_equal(f->contents.skipped, 99);
    assert_int_equal(f->contents.entry_count, 401);
}

static void only_the_final_changes_are_visited(void **state)
{
    struct wal_fixture *f = *state;
    uint64_t sum = 0;
    struct wal_visit visit = {
        .after = 1, .only_changes = true, .entry = sum_lengths, .arg = &sum};

    append_change(f, 1, 1);
    append_change(f, 2, 2);
    wal_fixture_append(f, 1, 3, 200, 1000, 0);
    append_change(f, 201, 4);
    append_change(f, 201, 8);
    wal_fixture_append(f, 1, 202, 400, 1000, 400);
    append_change(f, 401, 16);
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_int_equal(f->contents.skipped, 399);
    assert_int_equal(wal_contents_visit(&f->contents, &visit, &f->msg), 0);
    assert_int_equal(sum, 2 + 8 + 16);
}

static void a_decreasing_term_is_not_skipped(void **state)
{
    struct wal_fixture *f = *state;

    wal_fixture_append(f, 3, 1, 10, 10, 0);
    wal_fixture_append(f, 2, 11, 20, 10, 20);
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_int_equal(f->contents.skipped, 10);
}

static void damage_to_a_skipped_entry_is_found(void **state)
{
    struct wal_fixture *f = *state;
    uint64_t sum = 0;
    struct wal_visit visit = {.entry = sum_lengths, .arg = &sum};
    struct bytes segment;

    wal_fixture_append(f, 1, 1, 100, 1000, 100);
    wal_fixture_append(f, 1, 101, 200, 1000, 200);
    assert_int_equal(wal_fixture_reopen(f), 0);
    segment = wal_fixture_read(wal_fixture_path(f, 0));
    ((uint8_t *)(uintptr_t)segment.data)[5000] ^= 1;
    wal_fixture_write(wal_fixture_path(f, 0), segment);
    free((void *)(uintptr_t)segment.data);
    assert_int_equal(wal_contents_visit(&f->contents, &visit, &f->msg),
                     ERR_CORRUPT);
    assert_int_equal(truncate(wal_fixture_path(f, 0), 100), 0);
    assert_true(wal_contents_visit(&f->contents, &visit, &f->msg) < 0);
    assert_int_equal(wal_fixture_reopen(f), ERR_CORRUPT);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(empty_entries_count_toward_the_bytes),
        TEST(uncommitted_entries_are_kept),
        TEST(only_the_final_changes_are_visited),
        TEST(a_decreasing_term_is_not_skipped),
        TEST(damage_to_a_skipped_entry_is_found),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
