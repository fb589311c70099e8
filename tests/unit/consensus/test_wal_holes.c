/* Checks that a hole in synced records is damage, and that a hole in unsynced ones is a
 * torn write. */
#include "chorad/base/log.h"
#include "testing.h"
#include "wal_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
/* After the standard ones it needs. */
#include <cmocka.h>

#define SECTOR ((size_t)512)
#define SEGMENT ((size_t)128 * 1024)

static unsigned seed;

static int setup(void **state)
{
    struct wal_fixture *f = calloc(1, sizeof(*f));

    wal_fixture_init_in(f, test_scratch_dir(), SEGMENT);
    f->options.unsafe_no_fsync = true;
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

static struct buf read_segment(const struct wal_fixture *f)
{
    struct bytes content = wal_fixture_read(wal_fixture_path(f, 0));

    return (struct buf){.data = (uint8_t *)(uintptr_t)content.data,
                        .len = content.len,
                        .cap = content.len};
}

static void write_segment(const struct wal_fixture *f, struct buf content)
{
    wal_fixture_write(wal_fixture_path(f, 0),
                      bytes_of(content.data, content.len));
}

static size_t written_bytes(const struct wal_fixture *f)
{
    struct buf content = read_segment(f);
    size_t end = wal_fixture_end(bytes_of(content.data, content.len));

    buf_close(&content);
    return end;
}

/* Zeroes a range of `whole`, and expects every reader to refuse the result unchanged. */
static void expect_damage(struct wal_fixture *f, struct buf whole, size_t at,
                          size_t len)
{
    struct buf holed = {0};
    struct buf after;
    struct wal_contents contents;
    size_t segments;

    buf_append(&holed, whole.data, whole.len);
    memset(holed.data + at, 0, len);
    write_segment(f, holed);
    if (wal_read(f->dir, NULL, &contents, &f->msg) != ERR_CORRUPT)
        fail_msg("%zu zeros at byte %zu were accepted", len, at);
    assert_int_equal(
        wal_read_whole(f->dir, NULL, &contents, &segments, &f->msg),
        ERR_CORRUPT);
    assert_int_equal(wal_fixture_reopen(f), ERR_CORRUPT);
    assert_non_null(strstr(f->msg.text, f->dir));
    after = read_segment(f);
    assert_int_equal(after.len, holed.len);
    assert_memory_equal(after.data, holed.data, holed.len);
    buf_close(&after);
    buf_close(&holed);
}

/* The hole may cover a restart, and all but the end of the last write. */
static void hole_before_the_last_write(void **state)
{
    struct wal_fixture *f = *state;
    struct buf crashed;
    size_t synced;
    size_t end;

    for (uint64_t i = 1; i <= 60; i++) {
        wal_fixture_append(f, 1, i, i, i * 37 % 300, i);
        if (i == 30)
            assert_int_equal(wal_fixture_reopen(f), 0);
    }
    synced = written_bytes(f);
    wal_fixture_append(f, 1, 61, 61, 2 * SECTOR, 0);
    end = written_bytes(f) - SECTOR;
    crashed = read_segment(f);
    wal_fixture_shut(f);
    for (size_t at = SECTOR; at < synced; at += SECTOR) {
        expect_damage(f, crashed, at, SECTOR);
        expect_damage(f, crashed, at, end / SECTOR * SECTOR - at);
    }
    for (size_t at = 0; at < synced;
         at = wal_fixture_next(bytes_of(crashed.data, crashed.len), at))
        expect_damage(f, crashed, at, SECTOR - at % SECTOR);
    buf_close(&crashed);
}

static void hole_in_the_last_write_after_a_close(void **state)
{
    struct wal_fixture *f = *state;
    struct buf closed;

    wal_fixture_append(f, 1, 1, 1, 4 * SECTOR, 1);
    wal_fixture_shut(f);
    closed = read_segment(f);
    expect_damage(f, closed, SECTOR, SECTOR);
    buf_close(&closed);
}

/* etcd and older releases write no sync marks. */
static void hole_in_records_without_marks(void **state)
{
    struct wal_fixture *f = *state;
    struct buf content;

    wal_fixture_append(f, 1, 1, 20, 200, 20);
    wal_fixture_shut(f);
    wal_fixture_remove_marks(wal_fixture_path(f, 0));
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_int_equal(f->contents.entry_count, 20);
    wal_fixture_append(f, 1, 21, 21, 10, 0);
    content = read_segment(f);
    wal_fixture_shut(f);
    expect_damage(f, content, SECTOR, SECTOR);
    buf_close(&content);
}

static void flush_value(struct wal_fixture *f, uint64_t index,
                        const uint8_t *data, size_t len)
{
    struct raft_entry entry = {
        .term = 1, .index = index, .data = data, .len = (uint32_t)len};
    struct wal_batch batch = {.entries = &entry, .entry_count = 1};

    assert_int_equal(wal_append(f->wal, &batch, &f->msg), 0);
    assert_int_equal(wal_flush(f->wal, &f->msg), 0);
}

/* The segment of another WAL with the same IDs and many synced writes. */
static struct buf other_segment(void)
{
    void *other;
    struct buf content;

    setup(&other);
    for (uint64_t i = 1; i <= 200; i++)
        wal_fixture_append(other, 1, i, i, 20, i);
    content = read_segment(other);
    teardown(&other);
    return content;
}

/* After a power loss, each sector is as one of the flushes since the sync left it. */
static void any_subset_of_unsynced_sectors(void **state)
{
    struct wal_fixture *f = *state;
    struct buf other = other_segment();
    uint64_t synced = 0;

    for (int round = 0; round < test_size(400, 40); round++) {
        struct buf disk;

        if (round % 4 == 0) {
            wal_fixture_close(f);
            wal_fixture_init_in(f, test_scratch_dir(), SEGMENT);
            f->options.unsafe_no_fsync = true;
            wal_fixture_create(f);
            synced = 0;
        }
        synced++;
        wal_fixture_append(f, 1, synced, synced, (size_t)rand_r(&seed) % 600,
                           0);
        disk = read_segment(f);
        for (uint64_t i = 1, n = 1 + (uint64_t)rand_r(&seed) % 5; i <= n; i++) {
            struct buf now;

            flush_value(f, synced + i, other.data + rand_r(&seed) % 9000,
                        (size_t)rand_r(&seed) % 3000);
            now = read_segment(f);
            for (size_t at = 0; at < SEGMENT; at += SECTOR)
                if (rand_r(&seed) % 3 != 0)
                    memcpy(disk.data + at, now.data + at, SECTOR);
            buf_close(&now);
        }
        wal_fixture_shut(f);
        write_segment(f, disk);
        buf_close(&disk);
        if (wal_fixture_reopen(f) != 0)
            fail_msg("round %d: %s", round, f->msg.text);
        assert_true(f->contents.entry_count >= synced);
        synced = f->contents.entry_count;
    }
    buf_close(&other);
}

/* Even at their original offsets, the records of another WAL prove nothing. */
static void torn_value_that_holds_a_wal(void **state)
{
    struct wal_fixture *f = *state;
    struct buf other = other_segment();
    struct buf disk;

    flush_value(f, 1, other.data, 40 * SECTOR);
    disk = read_segment(f);
    wal_fixture_shut(f);
    memset(disk.data + SECTOR, 0, SECTOR);
    memcpy(disk.data + 2 * SECTOR, other.data + 2 * SECTOR, 30 * SECTOR);
    write_segment(f, disk);
    assert_int_equal(wal_fixture_reopen(f), 0);
    assert_true(f->contents.repaired);
    buf_close(&disk);
    buf_close(&other);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(hole_before_the_last_write),
        TEST(hole_in_the_last_write_after_a_close),
        TEST(hole_in_records_without_marks),
        TEST(any_subset_of_unsynced_sectors),
        TEST(torn_value_that_holds_a_wal),
    };
    const char *given = getenv("SEED");

    seed = (unsigned)(given != NULL ? strtoull(given, NULL, 10) : test_seed());
    print_message("SEED=%u\n", seed);
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
