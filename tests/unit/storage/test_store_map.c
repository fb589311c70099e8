/* The store's memory map grows with the file, also while other threads read. */
#include "test_store.h"
#include "testing.h"

#include "chorad/base/be.h"

#include <sys/resource.h>
#include <sys/statvfs.h>

#define VALUE_BYTES ((size_t)1 << 20)
/* A new store's map is 128 MiB unless the caller prefers more. */
#define VALUES 150

static uint8_t value[VALUE_BYTES];
static _Atomic uint64_t disk_free_bytes = UINT64_MAX;

int fstatvfs(int fd, struct statvfs *fs)
{
    (void)fd;
    *fs = (struct statvfs){
        .f_frsize = 1, .f_blocks = UINT32_MAX, .f_bavail = disk_free_bytes};
    return 0;
}

static int setup_small_map(void **state)
{
    int err = setup(state);
    struct fixture *f = *state;

    if (err != 0)
        return err;
    f->config.map_bytes = 0;
    f->config.no_sync = true;
    reopen_store(f);
    return 0;
}

static void put_value(struct fixture *f)
{
    uint8_t n = (uint8_t)f->index;

    memset(value, n, sizeof(value));
    store_put(f->store, STORE_KEY, bytes_of(&n, 1),
              bytes_of(value, sizeof(value)));
    mark(f);
}

static int count_value(void *arg, struct bytes key, struct bytes data)
{
    uint64_t *count = arg;

    if (key.data[0] != *count || data.len != VALUE_BYTES ||
        data.data[VALUE_BYTES - 1] != *count)
        return ERR_CORRUPT;
    ++*count;
    return 0;
}

static void assert_values(struct fixture *f, uint64_t expected)
{
    uint64_t count = 0;

    assert_int_equal(store_load(f->store, STORE_KEY, count_value, &count), 0);
    assert_int_equal(count, expected);
}

struct reading {
    struct store *store;
    atomic_bool stop;
    int err;
};

static void *read_until_stopped(void *arg)
{
    struct reading *r = arg;
    struct store_reader *reader;
    struct bytes data;
    unsigned reads = 0;

    r->err = store_reader_open(r->store, &reader);
    if (r->err < 0)
        return NULL;
    while (r->err == 0 && !atomic_load(&r->stop)) {
        r->err = store_read_begin(reader);
        if (r->err < 0)
            break;
        r->err = store_get(reader, STORE_KEY, bytes_of("", 1), &data);
        store_read_end(reader);
        /* Bursts keep the reader from using a whole CPU. */
        if (++reads % 100 == 0)
            sleep_ms(1);
    }
    store_reader_close(reader);
    return NULL;
}

static void test_grows_beside_readers(void **state)
{
    struct fixture *f = *state;
    struct reading reading = {0};
    pthread_t thread;
    int err = 0;

    put_value(f);
    /* The background page check holds a read transaction as well. */
    f->config.check_later = 1;
    reopen_store(f);
    reading.store = f->store;
    assert_int_equal(
        pthread_create(&thread, NULL, read_until_stopped, &reading), 0);
    while (f->index < VALUES && err == 0) {
        put_value(f);
        err = flush(f);
    }
    atomic_store(&reading.stop, true);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(err, 0);
    assert_int_equal(reading.err, 0);
    /* The copy starts with a small map too. */
    assert_int_equal(store_defrag(f->store, NULL), 0);
    assert_values(f, VALUES);
}

static void test_waits_for_long_read(void **state)
{
    const struct store_long_read read = {.growth_bytes = (uint64_t)1 << 40};
    struct fixture *f = *state;
    struct errmsg msg = {{0}};

    put_text(f, STORE_LEASE, "key", "value");
    store_mark(f->store, 0, 1);
    assert_int_equal(flush(f), 0);
    assert_int_equal(store_read_begin(f->reader), 0);
    assert_int_equal(store_check_long_read(f->store, &read, &msg), 0);
    while (f->index < VALUES)
        put_value(f);
    test_wait_until(store_check_long_read(f->store, &read, &msg) < 0);
    assert_int_equal(store_count(f->reader, STORE_LEASE), 1);
    store_read_end(f->reader);
    assert_non_null(strstr(msg.text, "memory map"));

    assert_int_equal(flush(f), 0);
    assert_int_equal(store_check_long_read(f->store, &read, NULL), 0);
    assert_values(f, VALUES);
}

#define RECORD_BYTES 1000

struct rewrite {
    uint64_t records;
    _Atomic int result; /* 1 while the job runs */
};

static int64_t rewrite_records(void *arg, struct store_txn *txn)
{
    const struct rewrite *job = arg;
    uint8_t key[8];

    for (uint64_t i = 0; i < job->records; i++) {
        be_put_u64(key, i);
        if (store_txn_put(txn, STORE_KEY, bytes_of(key, sizeof(key)),
                          bytes_of(value, RECORD_BYTES)) < 0)
            break;
    }
    return -1;
}

static void note_result(void *arg, int err)
{
    ((struct rewrite *)arg)->result = err;
}

/* The step copies more pages than are left in the map, which has grown once. */
static void test_grows_before_a_job(void **state)
{
    struct fixture *f = *state;
    struct rewrite job = {.result = 1};
    uint8_t key[8];

    while (store_size(f->store).in_use < (uint64_t)145 << 20) {
        for (int i = 0; i < 2000; i++) {
            be_put_u64(key, job.records++);
            store_put(f->store, STORE_KEY, bytes_of(key, sizeof(key)),
                      bytes_of(value, RECORD_BYTES));
        }
        mark(f);
        assert_int_equal(flush(f), 0);
    }
    store_job(f->store, rewrite_records, note_result, &job);
    test_wait_until(job.result != 1);
    assert_int_equal(job.result, 0);
}

static void test_small_job_beside_a_long_read(void **state)
{
    struct fixture *f = *state;
    struct rewrite job = {.records = 1, .result = 1};

    while (f->index < 145) {
        put_value(f);
        assert_int_equal(flush(f), 0);
    }
    assert_int_equal(store_read_begin(f->reader), 0);
    store_job(f->store, rewrite_records, note_result, &job);
    test_wait_until(job.result != 1);
    store_read_end(f->reader);
    assert_int_equal(job.result, 0);
}

/* Overwrites one value until the read has to end, and returns how often. */
static unsigned overwrite_during_read(struct fixture *f,
                                      struct store_long_read read)
{
    unsigned count = 0;

    assert_int_equal(store_read_begin(f->reader), 0);
    while (store_check_long_read(f->store, &read, NULL) == 0) {
        store_put(f->store, STORE_KEY, bytes_of("", 1),
                  bytes_of(value, sizeof(value)));
        mark(f);
        assert_int_equal(flush(f), 0);
        count++;
    }
    store_read_end(f->reader);
    return count;
}

static void test_long_read_limit_follows_the_size(void **state)
{
    struct fixture *f = *state;
    struct store_long_read read;

    while (f->index < 40)
        put_value(f);
    assert_int_equal(flush(f), 0);
    read = store_long_read_limits(f->store, VALUE_BYTES);
    assert_in_range(overwrite_during_read(f, read), 17, 23);
    assert_int_equal(store_defrag(f->store, NULL), 0);
    read = store_long_read_limits(f->store, 30 * VALUE_BYTES);
    assert_in_range(overwrite_during_read(f, read), 27, 33);
}

static void test_long_read_limit_follows_the_disk(void **state)
{
    struct fixture *f = *state;
    struct store_long_read read;
    uint64_t file_bytes;

    /* New live data does not end a read, even on a full disk. */
    disk_free_bytes = 0;
    read = store_long_read_limits(f->store, 60 * VALUE_BYTES);
    while (f->index < 20)
        put_value(f);
    assert_int_equal(flush(f), 0);
    assert_int_equal(store_check_long_read(f->store, &read, NULL), 0);

    /* The current free space counts, and not that at the start of the read. */
    disk_free_bytes = 30 * VALUE_BYTES;
    assert_in_range(overwrite_during_read(f, read), 28, 34);

    /* A retry gets no new allowance. Two commits let LMDB reuse the freed pages. */
    for (int i = 0; i < 2; i++) {
        mark(f);
        assert_int_equal(flush(f), 0);
    }
    file_bytes = store_size(f->store).file;
    read = store_long_read_limits(f->store, 60 * VALUE_BYTES);
    assert_true(overwrite_during_read(f, read) > 20);
    assert_true(store_size(f->store).file < file_bytes + 2 * VALUE_BYTES);
    disk_free_bytes = UINT64_MAX;
}

/* A sanitizer's allocator cannot work under RLIMIT_AS. */
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
static uint64_t address_space_in_use(void)
{
    struct buf statm = {0};
    uint64_t pages;

    assert_int_equal(file_read("/proc/self/statm", 256, &statm, NULL), 0);
    buf_append(&statm, "", 1);
    pages = strtoull((const char *)statm.data, NULL, 10);
    buf_close(&statm);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

static void test_address_space_exhausted(void **state)
{
    struct fixture *f = *state;
    struct rlimit before;
    struct rlimit limit;
    int err;

    test_skip_under_qemu();
    put_value(f);
    assert_int_equal(flush(f), 0);
    assert_int_equal(getrlimit(RLIMIT_AS, &before), 0);
    limit =
        (struct rlimit){address_space_in_use() + (24 << 20), before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_AS, &limit), 0);
    do {
        put_value(f);
        err = flush(f);
    } while (err == 0 && f->index < VALUES);
    assert_int_equal(setrlimit(RLIMIT_AS, &before), 0);
    assert_int_equal(err, ERR_NOSPC);
    assert_int_equal(atomic_load(&f->failed), ERR_NOSPC);

    /* The WAL replays the entries after this index. */
    f->index--;
    reopen_store(f);
    assert_int_equal(store_flushed_index(f->store), f->index);
    assert_values(f, f->index);
    put_value(f);
    assert_int_equal(flush(f), 0);
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_grows_beside_readers,
                                        setup_small_map, teardown),
        cmocka_unit_test_setup_teardown(test_grows_before_a_job,
                                        setup_small_map, teardown),
        cmocka_unit_test_setup_teardown(test_small_job_beside_a_long_read,
                                        setup_small_map, teardown),
        cmocka_unit_test_setup_teardown(test_waits_for_long_read,
                                        setup_small_map, teardown),
        cmocka_unit_test_setup_teardown(test_long_read_limit_follows_the_size,
                                        setup_small_map, teardown),
        cmocka_unit_test_setup_teardown(test_long_read_limit_follows_the_disk,
                                        setup_small_map, teardown),
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
        cmocka_unit_test_setup_teardown(test_address_space_exhausted,
                                        setup_small_map, teardown),
#endif
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
