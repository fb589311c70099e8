/* Long work and the map of the file: records that are copied past it, and pages
 * that are taken out of it again. */
#include "test_store.h"

#include "chorad/base/backoff.h"
#include "chorad/base/clock.h"
#include "storage/store/internal.h"
#include <fcntl.h>

#define RECORDS 400
#define FLIPS 600
#define MB ((size_t)1 << 20)

static struct bytes record_name(unsigned i)
{
    static char key[16];

    (void)snprintf(key, sizeof(key), "%08u", i);
    return text(key);
}

/* In a leaf, on pages of their own, and too long to be copied. */
static struct bytes record_value(unsigned i)
{
    static uint8_t value[40000];
    size_t len = i % 10 == 0 ? (size_t)i * 100 : i;

    memset(value, (int)i, len);
    return bytes_of(value, len);
}

static void put_even_records(struct fixture *f)
{
    for (unsigned i = 0; i < RECORDS; i += 2)
        store_put(f->store, STORE_KEY, record_name(i), record_value(i));
    mark_flush(f);
}

static void begin_copying(struct fixture *f)
{
    assert_int_equal(store_read_begin(f->reader), 0);
    store_read_copies(f->reader);
}

/* How many aren't given. What is given is right. */
static unsigned copy_all(struct fixture *f)
{
    unsigned refused = 0;

    begin_copying(f);
    for (unsigned i = 0; i < RECORDS; i++) {
        struct bytes value;
        int err = store_get(f->reader, STORE_KEY, record_name(i), &value);

        if (i % 2 == 1)
            assert_true(err < 0);
        else if (err < 0)
            refused++;
        else
            assert_int_equal(bytes_cmp(value, record_value(i)), 0);
    }
    store_read_end(f->reader);
    return refused;
}

static void copies_are_the_records(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(copy_all(f), RECORDS / 2);
    put_even_records(f);
    assert_int_equal(copy_all(f), 0);
    assert_int_equal(store_defrag(f->store, NULL), 0);
    assert_int_equal(copy_all(f), 0);
    assert_int_equal(atomic_load(&f->corrupt), 0);
}

/* Where the leaf with that record begins in the file. */
static off_t leaf_of(struct fixture *f, unsigned i)
{
    const struct store_env *env = f->store->env;
    struct bytes value;

    assert_int_equal(store_read_begin(f->reader), 0);
    assert_int_equal(store_get(f->reader, STORE_KEY, record_name(i), &value),
                     0);
    store_read_end(f->reader);
    return (value.data - env->map.data) / env->page_size * env->page_size;
}

static void flip_bit(int fd, off_t at, unsigned bit)
{
    uint8_t byte;

    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= (uint8_t)(1u << bit);
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
}

/* The disk changes it after the start has looked at it. */
static void a_damaged_leaf_gives_nothing_wrong(void **state)
{
    struct fixture *f = *state;
    char *path = mem_printf("%s/" STORE_FILE, f->dir);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    struct prng prng = {1};
    unsigned noticed = 0;
    off_t leaf;

    put_even_records(f);
    leaf = leaf_of(f, 22);
    for (unsigned i = 0; i < FLIPS; i++) {
        /* Its head and the nodes' offsets, or the nodes. */
        off_t at = leaf + (off_t)prng_below(&prng, i % 2 == 0 ? 80 : 4096);

        flip_bit(fd, at, i / 2 % 8);
        noticed += copy_all(f) > 0;
        flip_bit(fd, at, i / 2 % 8);
    }
    assert_in_range(noticed, FLIPS / 2, FLIPS);
    assert_in_range(atomic_load(&f->corrupt), FLIPS / 4, INT32_MAX);
    assert_int_equal(copy_all(f), 0);
    close(fd);
    free(path);
}

/* ---- shedding ---- */

/* Of LMDB's map. */
static size_t resident_bytes(const struct fixture *f)
{
    char *begin = mem_printf("\n%zx-", (size_t)f->store->env->map.data);
    struct buf maps = {0};
    const char *at;
    size_t kb;

    assert_int_equal(file_read("/proc/self/smaps", SIZE_MAX, &maps, NULL), 0);
    buf_append(&maps, "", 1);
    at = strstr((const char *)maps.data, begin);
    assert_non_null(at);
    kb = strtoul(strstr(at, "Rss:") + 4, NULL, 10);
    buf_close(&maps);
    free(begin);
    return kb * 1024;
}

static int pass_record(void *others_write, struct bytes key, struct bytes value)
{
    (void)key;
    (void)value;
    if (*(bool *)others_write)
        backoff_note_sync(1, clock_mono_ns());
    return 0;
}

static size_t resident_behind_scan(struct fixture *f, unsigned from,
                                   bool others_write)
{
    assert_int_equal(store_read_begin(f->reader), 0);
    assert_int_equal(store_scan(f->reader, STORE_KEY, record_name(from),
                                pass_record, &others_write),
                     0);
    store_read_end(f->reader);
    return resident_bytes(f);
}

static void fill_map(struct fixture *f)
{
    for (unsigned i = 0; i < 1100; i++)
        store_put(f->store, STORE_KEY, record_name(i), record_value(390));
    mark_flush(f);
    assert_in_range(resident_behind_scan(f, 0, false), 36 * MB, SIZE_MAX);
}

static void a_scan_beside_writes_leaves_few_pages(void **state)
{
    struct fixture *f = *state;
    size_t left = SIZE_MAX;

    fill_map(f);
    /* Shedding has a time limit, which a busy machine may use up. */
    for (unsigned i = 0; i < 20 && left > 16 * MB; i++)
        left = resident_behind_scan(f, 0, true);
    assert_in_range(left, 0, 16 * MB);
}

static void pages_stay_where_a_scan_has_not_been(void **state)
{
    struct fixture *f = *state;

    fill_map(f);
    assert_in_range(resident_behind_scan(f, 700, true), 20 * MB, SIZE_MAX);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(copies_are_the_records),
        TEST(a_damaged_leaf_gives_nothing_wrong),
        TEST(a_scan_beside_writes_leaves_few_pages),
        TEST(pages_stay_where_a_scan_has_not_been),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
