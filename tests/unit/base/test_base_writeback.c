/* Runs the writeback against a model of a disk, in simulated time. */
#include "chorad/base/writeback.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/base/pacing.h"
#include "stopped_clock.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>

#define MB UINT64_C(1000000)
#define PIECE_BYTES 65536
#define WRITES_MAX 8192

/* Writes share the bandwidth in their order, and each then takes the latency. */
struct disk {
    uint64_t latency_ns;
    uint64_t bytes_per_s;
    uint64_t producer_bytes_per_s;
    bool has_busy_wal;
    uint64_t first_stall_ns;
    uint64_t later_delay_ns; /* of all writes but the first */
    int fails_with;

    uint64_t length;
    uint64_t free_ns; /* when the queued bytes are transferred */
    struct {
        uint64_t end;
        uint64_t done_ns;
    } writes[WRITES_MAX];
    size_t count;
    unsigned waits;
    uint64_t last_offset;
    uint64_t longest_queue_ns;
};

static struct disk disk;

static void start_write(void)
{
    uint64_t from = disk.count > 0 ? disk.writes[disk.count - 1].end : 0;
    uint64_t now_ns = stopped_clock_ns;

    assert_true(disk.count < WRITES_MAX);
    disk.free_ns = MAX(disk.free_ns, now_ns) +
                   (disk.length - from) * NS_PER_S / disk.bytes_per_s;
    disk.longest_queue_ns = MAX(disk.longest_queue_ns, disk.free_ns - now_ns);
    disk.writes[disk.count].end = disk.length;
    disk.writes[disk.count].done_ns =
        disk.free_ns + disk.latency_ns +
        (disk.count == 0 ? disk.first_stall_ns : disk.later_delay_ns);
    disk.count++;
}

static void await_writes(uint64_t end)
{
    uint64_t until_ns = stopped_clock_ns;

    for (size_t i = 0; i < disk.count && disk.writes[i].end <= end; i++)
        until_ns = MAX(until_ns, disk.writes[i].done_ns);
    stopped_clock_ns = until_ns;
    disk.waits++;
}

int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    uint64_t end = count == 0 ? disk.length : (uint64_t)(offset + count);

    (void)fd;
    disk.last_offset = (uint64_t)offset;
    errno = disk.fails_with;
    if (disk.fails_with != 0)
        return -1;
    if ((flags & SYNC_FILE_RANGE_WAIT_BEFORE) != 0)
        await_writes(end);
    if ((flags & SYNC_FILE_RANGE_WRITE) != 0)
        start_write();
    if ((flags & SYNC_FILE_RANGE_WAIT_AFTER) != 0)
        await_writes(end);
    return 0;
}

/* Returns the milliseconds until the file's final sync has ended. */
static uint64_t write_file(uint64_t bytes)
{
    struct writeback writeback = {0};
    uint64_t began_ns = stopped_clock_ns + NS_PER_S;

    stopped_clock_ns = began_ns;
    while (disk.length < bytes) {
        disk.length += PIECE_BYTES;
        stopped_clock_ns += PIECE_BYTES * NS_PER_S / disk.producer_bytes_per_s;
        if (disk.has_busy_wal)
            pacing_record_sync(disk.latency_ns, stopped_clock_ns);
        assert_int_equal(writeback_advance(&writeback, -1, disk.length, NULL),
                         0);
    }
    start_write();
    await_writes(disk.length);
    return (stopped_clock_ns - began_ns) / NS_PER_MS;
}

static uint64_t largest_write_from(size_t first)
{
    uint64_t largest = 0;

    for (size_t i = first; i < disk.count; i++)
        largest = MAX(largest, disk.writes[i].end - disk.writes[i - 1].end);
    return largest;
}

static int use_cloud_volume(void **state)
{
    (void)state;
    disk = (struct disk){.latency_ns = 3 * NS_PER_MS,
                         .bytes_per_s = 125 * MB,
                         .producer_bytes_per_s = 500 * MB};
    return 0;
}

static void test_saturates_a_volume_with_a_short_queue(void **state)
{
    (void)state;
    assert_in_range(write_file(250 * MB), 2000, 2200);
    assert_in_range(largest_write_from(16), 1, 1200000);
}

static void test_latency_causes_few_waits(void **state)
{
    (void)state;
    disk.latency_ns = 10 * NS_PER_MS;
    disk.bytes_per_s = 2000 * MB;
    assert_in_range(write_file(250 * MB), 500, 750);
    assert_in_range(disk.waits, 1, 120);
}

static void test_a_busy_wal_queues_behind_one_small_write(void **state)
{
    (void)state;
    disk.has_busy_wal = true;
    (void)write_file(50 * MB);
    assert_int_equal(disk.longest_queue_ns,
                     WRITEBACK_BATCH_MIN * NS_PER_S / disk.bytes_per_s);
}

static void test_a_slow_producer_causes_no_bursts(void **state)
{
    (void)state;
    disk.producer_bytes_per_s = 10 * MB;
    (void)write_file(100 * MB);
    assert_true(disk.longest_queue_ns < 5 * NS_PER_MS);
}

static void test_a_fast_disk_gets_the_smallest_batches(void **state)
{
    (void)state;
    disk.latency_ns = 100 * NS_PER_US;
    disk.bytes_per_s = 2000 * MB;
    disk.producer_bytes_per_s = 4000 * MB;
    (void)write_file(100 * MB);
    assert_int_equal(largest_write_from(1), WRITEBACK_BATCH_MIN);
}

static void test_a_narrow_disk_gets_small_batches(void **state)
{
    (void)state;
    disk.bytes_per_s = MB;
    (void)write_file(50 * MB);
    assert_true(disk.longest_queue_ns < 2 * NS_PER_S);
}

static void test_a_stall_does_not_enlarge_later_batches(void **state)
{
    (void)state;
    disk.first_stall_ns = 8 * NS_PER_MS;
    (void)write_file(500 * MB);
    assert_true(largest_write_from(16) > 2 * MB);
    assert_in_range(largest_write_from(48), 1, 1200000);
}

static void test_a_disk_that_slows_down_is_measured_again(void **state)
{
    (void)state;
    disk.later_delay_ns = 12 * NS_PER_MS;
    assert_in_range(write_file(25 * MB), 200, 400);
}

static void test_skipped_bytes_are_not_written(void **state)
{
    struct writeback writeback = {.skipped = 10 * MB};

    (void)state;
    disk.length = 10 * MB;
    assert_int_equal(writeback_advance(&writeback, -1, disk.length, NULL), 0);
    assert_int_equal(disk.count, 0);
    disk.length += WRITEBACK_BATCH_MIN;
    assert_int_equal(writeback_advance(&writeback, -1, disk.length, NULL), 0);
    assert_int_equal(disk.count, 1);
    assert_int_equal(disk.last_offset, 10 * MB);
}

static void test_reports_errors_except_a_missing_call(void **state)
{
    struct writeback writeback = {0};
    struct errmsg msg;

    (void)state;
    disk.fails_with = ENOSYS;
    assert_int_equal(writeback_advance(&writeback, -1, MB, &msg), 0);
    disk.fails_with = ENOSPC;
    assert_int_equal(writeback_advance(&writeback, -1, 2 * MB, &msg),
                     ERR_NOSPC);
    writeback = (struct writeback){0};
    assert_int_equal(writeback_advance(&writeback, -1, MB, &msg), ERR_NOSPC);
}

#define TEST(name) cmocka_unit_test_setup(name, use_cloud_volume)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_saturates_a_volume_with_a_short_queue),
        TEST(test_latency_causes_few_waits),
        TEST(test_a_busy_wal_queues_behind_one_small_write),
        TEST(test_a_slow_producer_causes_no_bursts),
        TEST(test_a_fast_disk_gets_the_smallest_batches),
        TEST(test_a_narrow_disk_gets_small_batches),
        TEST(test_a_stall_does_not_enlarge_later_batches),
        TEST(test_a_disk_that_slows_down_is_measured_again),
        TEST(test_skipped_bytes_are_not_written),
        TEST(test_reports_errors_except_a_missing_call),
    };

    stop_clock();
    pacing_open(true);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
