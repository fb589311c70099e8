/* Checks that the scrub finds every loss of synced records, and nothing in a sound WAL
 * that is in use. */
#include "chorad/base/log.h"
#include "wal_fixture.h"
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
/* After the standard ones it needs. */
#include <cmocka.h>

#define SECTOR ((size_t)512)
#define ENTRIES 40
#define SEGMENTS 3

static int setup(void **state)
{
    struct wal_fixture *f = calloc(1, sizeof(*f));
    struct wal_name *names;

    wal_fixture_init(f, 8192);
    wal_fixture_create(f);
    for (uint64_t i = 1; i <= ENTRIES; i++) {
        wal_fixture_append(f, 1, i, i, 400, i);
        /* The first segment's length comes from replay, the others' from the writer. */
        if (i == ENTRIES / 2)
            assert_int_equal(wal_fixture_reopen(f), 0);
    }
    assert_int_equal(wal_fixture_list(f, &names), SEGMENTS);
    free(names);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    wal_fixture_close(*state);
    free(*state);
    return 0;
}

static int scrub_from(struct wal_fixture *f, uint64_t snapshot_index)
{
    struct wal_scrub scrub = {.wal = f->wal, .snapshot_index = snapshot_index};

    return wal_scrub(&scrub, &f->msg);
}

static void zeroed_or_truncated_segment(void **state)
{
    static const uint8_t zeros[8192 * 2];
    struct wal_fixture *f = *state;

    for (size_t n = 0; n < SEGMENTS; n++) {
        const char *path = wal_fixture_path(f, n);
        struct bytes whole = wal_fixture_read(path);
        size_t end = wal_fixture_end(whole);
        int fd = open(path, O_WRONLY);

        for (size_t at = 0; at < end; at = wal_fixture_next(whole, at)) {
            assert_int_equal(scrub_from(f, 0), 0);
            assert_int_equal(pwrite(fd, zeros, end - at, (off_t)at), end - at);
            assert_int_equal(scrub_from(f, 0), ERR_CORRUPT);
            assert_non_null(strstr(f->msg.text, path));
            assert_int_equal(ftruncate(fd, (off_t)at), 0);
            assert_int_equal(scrub_from(f, 0), ERR_CORRUPT);
            assert_int_equal(pwrite(fd, whole.data, whole.len, 0), whole.len);
        }
        assert_int_equal(pwrite(fd, zeros, SECTOR, SECTOR), SECTOR);
        assert_int_equal(scrub_from(f, 0), ERR_CORRUPT);
        assert_int_equal(pwrite(fd, whole.data, whole.len, 0), whole.len);
        assert_int_equal(close(fd), 0);
        free((void *)(uintptr_t)whole.data);
    }
}

/* The type follows the frame and a protobuf tag. */
static void flipped_record_type(void **state)
{
    struct wal_fixture *f = *state;
    const char *path = wal_fixture_path(f, 0);
    struct bytes whole = wal_fixture_read(path);
    int fd = open(path, O_WRONLY);
    size_t refused = 0;

    for (size_t at = 0; at < wal_fixture_end(whole);
         at = wal_fixture_next(whole, at))
        for (unsigned bit = 0; bit < 8; bit++) {
            uint8_t type = (uint8_t)(whole.data[at + 9] ^ 1U << bit);
            struct wal_contents log;

            assert_int_equal(pwrite(fd, &type, 1, (off_t)at + 9), 1);
            if (wal_read(f->dir, NULL, &log, &f->msg) == 0) {
                wal_contents_close(&log);
            } else {
                refused++;
                assert_int_equal(scrub_from(f, 0), ERR_CORRUPT);
            }
            assert_int_equal(pwrite(fd, whole.data, whole.len, 0), whole.len);
        }
    assert_true(refused > 100);
    assert_int_equal(close(fd), 0);
    free((void *)(uintptr_t)whole.data);
}

static void missing_segment(void **state)
{
    struct wal_fixture *f = *state;
    char *aside = mem_printf("%s/aside", f->root);

    for (size_t n = 0; n < SEGMENTS; n++) {
        const char *path = wal_fixture_path(f, n);

        assert_int_equal(rename(path, aside), 0);
        assert_int_equal(scrub_from(f, 0), ERR_CORRUPT);
        assert_int_equal(scrub_from(f, ENTRIES),
                         n + 1 == SEGMENTS ? ERR_CORRUPT : 0);
        assert_int_equal(rename(aside, path), 0);
    }
    assert_int_equal(rename(f->dir, aside), 0);
    assert_int_equal(scrub_from(f, 0), 0);
    assert_int_equal(rename(aside, f->dir), 0);
    free(aside);
}

static void unsynced_bytes_are_not_checked(void **state)
{
    struct wal_fixture *f = *state;
    const char *path = wal_fixture_path(f, SEGMENTS - 1);
    struct bytes whole = wal_fixture_read(path);
    int fd = open(path, O_WRONLY);

    assert_int_equal(pwrite(fd, "partial", 7, (off_t)wal_fixture_end(whole)),
                     7);
    assert_int_equal(scrub_from(f, 0), 0);
    assert_int_equal(close(fd), 0);
    free((void *)(uintptr_t)whole.data);
}

static int purge_all(void *arg, uint64_t bytes)
{
    (void)bytes;
    wal_release(arg, UINT64_MAX);
    return wal_purge(arg, 1, NULL);
}

/* The segment takes several reads, and is purged after the first. */
static void segment_purged_while_it_is_read(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_scrub scrub = {f->wal, ENTRIES, purge_all, f->wal};

    wal_fixture_append(f, 1, ENTRIES + 1, ENTRIES + 1, 3000000, 0);
    assert_int_equal(wal_scrub(&scrub, &f->msg), 0);
}

static atomic_bool writer_done;

static void *append_and_purge(void *arg)
{
    struct wal_fixture *f = arg;

    for (uint64_t i = ENTRIES + 1; i <= 400; i++) {
        wal_fixture_append(f, 1, i, i, i * 97 % 4000, i);
        wal_release(f->wal, i - i % 7);
        (void)wal_purge(f->wal, 1, NULL);
    }
    atomic_store(&writer_done, true);
    return NULL;
}

static void no_finding_during_appends_cuts_and_purges(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_scrub scrub = {.wal = f->wal};
    struct errmsg msg = {""};
    pthread_t writer;
    int err = 0;

    assert_int_equal(pthread_create(&writer, NULL, append_and_purge, f), 0);
    while (err == 0 && !atomic_load(&writer_done))
        err = wal_scrub(&scrub, &msg);
    assert_int_equal(pthread_join(writer, NULL), 0);
    if (err < 0)
        fail_msg("%s", msg.text);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(zeroed_or_truncated_segment),
        TEST(flipped_record_type),
        TEST(missing_segment),
        TEST(unsynced_bytes_are_not_checked),
        TEST(segment_purged_while_it_is_read),
        TEST(no_finding_during_appends_cuts_and_purges),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
