/* Which reading is a sweep, and that only a sweep leaves the map alone. */
#include "test_mvcc.h"

#include "chorad/base/backoff.h"
#include "storage/mvcc/sweep.h"
#include "storage/store/internal.h"

#define PAGE 500
#define KEYS (2 * SWEEP_KEYS)

static const char *sweep_key(unsigned i)
{
    static char key[16];

    (void)snprintf(key, sizeof(key), "%08u", i);
    return key;
}

/* ---- by the keys and the time alone ---- */

struct pager {
    struct sweep sweep;
    uint64_t now_ms;
};

static bool read_page(struct pager *p, unsigned number, uint64_t after_ms)
{
    p->now_ms += after_ms;
    return sweep_note(&p->sweep, text(sweep_key(number)), PAGE, p->now_ms);
}

/* How many of so many pages in their order were read in a sweep. */
static unsigned read_pages(struct pager *p, unsigned n, uint64_t each_ms)
{
    unsigned swept = 0;

    for (unsigned i = 0; i < n; i++)
        swept += read_page(p, i, each_ms);
    return swept;
}

static void test_pages_in_their_order_are_one(void **state)
{
    struct pager p = {0};

    (void)state;
    assert_in_range(read_pages(&p, 1000, 2), 950, 1000 - SWEEP_KEYS / PAGE);
    /* From the beginning again. */
    assert_in_range(read_pages(&p, 1000, 2), 950,
                    1000 - SWEEP_KEYS / PAGE + 10);
    assert_false(read_page(&p, 2000, 1000));
    sweep_close(&p.sweep);
}

static void test_short_lists_and_slow_ones_are_none(void **state)
{
    struct pager p = {0};

    (void)state;
    for (unsigned i = 0; i < 100; i++)
        assert_int_equal(read_pages(&p, SWEEP_KEYS / PAGE, 0), 0);
    assert_int_equal(read_pages(&p, 1000, PAGE / SWEEP_KEYS_PER_MS), 0);
    sweep_close(&p.sweep);
}

static void test_pages_from_here_and_there_are_none(void **state)
{
    struct pager p = {0};
    struct prng prng = {1};

    (void)state;
    for (unsigned i = 0; i < 10000; i++)
        assert_false(read_page(&p, 7, 0));
    for (unsigned i = 0; i < 10000; i++)
        assert_false(read_page(&p, (unsigned)prng_below(&prng, 100000), 0));
    sweep_close(&p.sweep);
}

/* ---- on a store ---- */

struct seen {
    struct bytes map;
    bool others_write;
    unsigned n;
    unsigned copied;
};

static int see_record(void *arg, const struct mvcc_kv *kv)
{
    struct seen *seen = arg;
    const char *key = sweep_key(seen->n++);
    uintptr_t at = (uintptr_t)kv->record.data - (uintptr_t)seen->map.data;

    /* The record ends with its value, and that with the key again. */
    assert_memory_equal(kv->record.data + kv->record.len - 8, key, 8);
    seen->copied += at >= seen->map.len;
    if (seen->others_write)
        backoff_note_sync(1, clock_mono_ns());
    return 0;
}

static unsigned count_copied(struct kv *kv, int64_t limit, bool others_write)
{
    struct seen seen = {kv->store->env->map, others_write};
    struct mvcc_range range = {.key = text("0"),
                               .end = text("1"),
                               .limit = limit,
                               .want = MVCC_RECORDS};
    struct mvcc_range_result result;

    assert_int_equal(mvcc_range(kv->reader, &range, see_record, &seen, &result),
                     0);
    assert_int_equal(seen.n, limit);
    return seen.copied;
}

static void put_all(struct kv *kv, int value_len)
{
    char value[1000];

    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(value, sizeof(value), "%0*u", value_len, i);
        (void)kv_put(kv, sweep_key(i), value);
    }
    kv_flush(kv);
}

static void test_short_records_are_not_copied(void **state)
{
    put_all(*state, 100);
    assert_int_equal(count_copied(*state, KEYS, true), 0);
}

static void test_only_a_sweep_beside_writes_copies(void **state)
{
    struct kv *kv = *state;
    unsigned copied = 0;

    put_all(kv, 900);
    for (unsigned i = 0; i < 2 * KEYS / PAGE; i++)
        assert_int_equal(count_copied(kv, PAGE, true), 0);
    /* On a busy machine it may be too slow for one. */
    for (unsigned i = 0; i < 20 && copied == 0; i++)
        copied = count_copied(kv, KEYS, true);
    assert_in_range(copied, 1, KEYS - SWEEP_KEYS + PAGE);
    while (backoff_others_write(clock_mono_ns()))
        usleep(10000);
    assert_int_equal(count_copied(kv, KEYS, false), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pages_in_their_order_are_one),
        cmocka_unit_test(test_short_lists_and_slow_ones_are_none),
        cmocka_unit_test(test_pages_from_here_and_there_are_none),
        KV_TEST(test_short_records_are_not_copied),
        KV_TEST(test_only_a_sweep_beside_writes_copies),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
