/* Tests reading committed entries from a WAL in use, and holding them back from a purge. */
#include "wal_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define SEGMENT_BYTES UINT64_C(16384)
#define LEN 1000

static int setup(void **state)
{
    struct wal_fixture *f = mem_zalloc(sizeof(*f));

    wal_fixture_init(f, SEGMENT_BYTES);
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

/* Expects entries of that term up to `last`. */
static void expect_entries(struct wal_cursor *cursor,
                           struct wal_position commit, uint64_t term,
                           uint64_t last)
{
    for (uint64_t i = wal_cursor_index(cursor); i <= last; i++) {
        struct raft_entry entry;

        assert_int_equal(wal_cursor_next(cursor, commit, &entry, NULL), 0);
        assert_true(wal_fixture_is(&entry, term, i, LEN));
    }
}

static int read_one(const struct wal_fixture *f, uint64_t index,
                    struct wal_position commit)
{
    struct wal_cursor *cursor = wal_cursor_open(f->dir, index);
    struct raft_entry entry;
    int err = wal_cursor_next(cursor, commit, &entry, NULL);

    wal_cursor_close(cursor);
    return err;
}

static void append_singly(struct wal_fixture *f, uint64_t first, uint64_t last)
{
    for (uint64_t i = first; i <= last; i++)
        wal_fixture_append(f, 1, i, i, LEN, i);
}

static void follows_the_writer_across_segments(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_cursor *cursor = wal_cursor_open(f->dir, 1);
    struct raft_entry entry;

    for (uint64_t i = 1; i < 100; i += 3) {
        struct wal_position commit = {i + 2, 1};

        assert_int_equal(wal_cursor_next(cursor, commit, &entry, NULL),
                         ERR_AGAIN);
        wal_fixture_append(f, 1, i, i + 2, LEN, 0);
        expect_entries(cursor, commit, 1, i + 2);
    }
    wal_cursor_close(cursor);
}

static void never_returns_a_replaced_entry(void **state)
{
    struct wal_fixture *f = *state;
    const struct wal_position commit = {30, 3};
    struct wal_cursor *cursor = wal_cursor_open(f->dir, 2);
    struct raft_entry entry;

    wal_fixture_append(f, 1, 1, 40, LEN, 3);
    expect_entries(cursor, commit, 1, 3);
    assert_int_equal(wal_cursor_next(cursor, commit, &entry, NULL), ERR_AGAIN);
    wal_fixture_append(f, 2, 6, 35, LEN, 0);
    wal_fixture_append(f, 3, 20, 30, LEN, 0);
    expect_entries(cursor, commit, 1, 5);
    expect_entries(cursor, commit, 2, 19);
    expect_entries(cursor, commit, 3, 30);
    wal_cursor_close(cursor);
}

static void a_leaders_snapshot_does_not_commit_stale_entries(void **state)
{
    struct wal_fixture *f = *state;
    const struct raft_conf_state conf = {0};
    const struct raft_hard_state hard_state = {.term = 2, .commit = 4};
    struct raft_snapshot *snapshot = raft_snapshot_new(4, 2, &conf, NULL);
    const struct wal_batch batch = {.snapshot = snapshot,
                                    .hard_state = &hard_state};

    wal_fixture_append(f, 1, 1, 5, LEN, 2);
    assert_int_equal(wal_append(f->wal, &batch, NULL), 0);
    raft_snapshot_unref(snapshot);
    wal_fixture_append(f, 2, 5, 6, LEN, 6);
    assert_int_equal(read_one(f, 2, (struct wal_position){6, 2}), 0);
    assert_int_equal(read_one(f, 3, (struct wal_position){6, 2}), ERR_NOTFOUND);
    assert_int_equal(read_one(f, 5, (struct wal_position){6, 2}), 0);
}

static void damage_is_reported(void **state)
{
    struct wal_fixture *f = *state;
    struct bytes content;

    append_singly(f, 1, 60);
    content = wal_fixture_read(wal_fixture_path(f, 0));
    ((uint8_t *)content.data)[LEN / 2] ^= 1;
    wal_fixture_write(wal_fixture_path(f, 0), content);
    free((void *)content.data);
    assert_int_equal(read_one(f, 1, (struct wal_position){60, 1}), ERR_CORRUPT);
}

static void a_hold_keeps_entries_up_to_its_limit(void **state)
{
    struct wal_fixture *f = *state;
    const struct wal_position commit = {200, 1};

    append_singly(f, 1, 200);
    wal_release(f->wal, 200);
    wal_hold(f->wal, 70, 100 * SEGMENT_BYTES, false);
    assert_int_equal(wal_purge(f->wal, 1, NULL), 0);
    assert_in_range(wal_purged_before(f->wal), 50, 70);
    assert_int_equal(read_one(f, 70, commit), 0);
    assert_int_equal(read_one(f, 40, commit), ERR_NOTFOUND);

    wal_hold(f->wal, 70, 3 * SEGMENT_BYTES, true);
    assert_int_equal(wal_purge(f->wal, 1, NULL), 0);
    assert_int_equal(read_one(f, 70, commit), 0);

    wal_hold(f->wal, 70, 3 * SEGMENT_BYTES, false);
    assert_int_equal(wal_purge(f->wal, 1, NULL), 0);
    assert_in_range(wal_purged_before(f->wal), 140, 170);
    assert_int_equal(read_one(f, 70, commit), ERR_NOTFOUND);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(follows_the_writer_across_segments),
        TEST(never_returns_a_replaced_entry),
        TEST(a_leaders_snapshot_does_not_commit_stale_entries),
        TEST(damage_is_reported),
        TEST(a_hold_keeps_entries_up_to_its_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
