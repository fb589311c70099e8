/* Checks which changes the console takes for heartbeats, over hours of recorded times. */
#include "api/console/heartbeat.h"
#include "test_mvcc.h"

#define START_MS INT64_C(1790000000000)
#define HOUR_S 3600

static struct times *times;
static uint64_t now_s;

static void restart(struct kv *kv)
{
    times_free(times);
    times = times_new(START_MS, mvcc_revision(kv->mvcc));
    now_s = 0;
}

static void pass(struct kv *kv, uint64_t seconds)
{
    now_s += seconds;
    times_add(times, now_s, mvcc_revision(kv->mvcc));
}

static void put_every(struct kv *kv, const char *key, int n, uint64_t period_s)
{
    for (int i = 0; i < n; i++) {
        pass(kv, period_s);
        kv_put(kv, key, "");
    }
}

static bool is_hidden(struct kv *kv, const char *key)
{
    struct mvcc_kv last;

    assert_int_equal(
        mvcc_last_change(kv->reader, text(key), mvcc_revision(kv->mvcc), &last),
        0);
    return last.version > 0 ? heartbeat_put_repeats(kv->reader, times, &last)
                            : heartbeat_delete_repeats(kv->reader, times,
                                                       last.key, last.mod_rev);
}

static void compact_all(struct kv *kv)
{
    assert_int_equal(kv_compact(kv, mvcc_revision(kv->mvcc)), 0);
}

static void counts_the_puts_of_an_hour(void **state)
{
    struct kv *kv = *state;

    restart(kv);
    put_every(kv, "beat", 5, 10);
    assert_false(is_hidden(kv, "beat"));
    put_every(kv, "beat", 1, 10);
    assert_true(is_hidden(kv, "beat"));
    put_every(kv, "setting", 40, HOUR_S / 2);
    put_every(kv, "setting", 2, 1);
    assert_false(is_hidden(kv, "setting"));
    put_every(kv, "beat", 1, 1);
    assert_false(is_hidden(kv, "beat"));
}

static void uses_the_version_after_a_compaction(void **state)
{
    struct kv *kv = *state;

    restart(kv);
    put_every(kv, "setting", 20, HOUR_S);
    put_every(kv, "beat", 8, 10);
    compact_all(kv);
    assert_true(is_hidden(kv, "beat"));
    assert_false(is_hidden(kv, "setting"));
}

static void needs_a_high_version_without_times(void **state)
{
    struct kv *kv = *state;

    restart(kv);
    put_every(kv, "setting", 100, 0);
    put_every(kv, "beat", 1001, 0);
    for (int round = 0; round < 2; round++) {
        if (round == 0)
            times->installed_rev = mvcc_revision(kv->mvcc);
        else
            restart(kv);
        assert_true(is_hidden(kv, "beat"));
        assert_false(is_hidden(kv, "setting"));
        put_every(kv, "setting", 1, 10);
        assert_false(is_hidden(kv, "setting"));
    }
}

static void counts_deletes_separately(void **state)
{
    struct kv *kv = *state;

    restart(kv);
    put_every(kv, "beat", 20, 1);
    kv_delete(kv, "beat");
    assert_false(is_hidden(kv, "beat"));
    for (int i = 1; i <= 6; i++) {
        put_every(kv, "lock", 1, 1);
        assert_int_equal(is_hidden(kv, "lock"), i == 6);
        kv_delete(kv, "lock");
        assert_int_equal(is_hidden(kv, "lock"), i == 6);
    }
    put_every(kv, "lock", 1, 2 * HOUR_S);
    kv_delete(kv, "lock");
    assert_false(is_hidden(kv, "lock"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KV_TEST(counts_the_puts_of_an_hour),
        KV_TEST(uses_the_version_after_a_compaction),
        KV_TEST(needs_a_high_version_without_times),
        KV_TEST(counts_deletes_separately),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    times_free(times);
    return failed;
}
