/* Tests that pins delay a compaction's physical work, within their bounds. */
#include "test_mvcc.h"

#include "chorad/base/units.h"

static int count_at(struct kv *kv, struct mvcc_range range)
{
    struct mvcc_range_result result;
    int err;

    range.key = text("k");
    range.want = MVCC_COUNT;
    err = mvcc_range(kv->reader, &range, NULL, NULL, &result);
    return err < 0 ? err : (int)result.count;
}

/* Pins revision 2, at which the key exists, and requests a compaction that removes it. */
static struct mvcc_pin *compact_pinned(struct kv *kv,
                                       enum mvcc_pin_holder holder,
                                       struct kv_wait *wait)
{
    struct mvcc_pin *pin = mvcc_pin(kv->mvcc, kv_put(kv, "k", "v"), holder);

    kv_delete(kv, "k");
    assert_int_equal(
        mvcc_compact(kv->mvcc, kv_put(kv, "other", ""), kv_done, wait), 0);
    kv_mark(kv);
    return pin;
}

/* A job takes its first step between two flushes. */
static void assert_compaction_waits(struct kv *kv)
{
    for (int i = 0; i < 3; i++) {
        kv_put(kv, "other", "");
        kv_flush(kv);
    }
    assert_int_equal(count_at(kv, (struct mvcc_range){.rev = 2}),
                     ERR_COMPACTED);
    assert_int_equal(
        count_at(kv, (struct mvcc_range){.rev = 2, .pinned = true}), 1);
}

static void assert_overtaken(struct kv *kv, struct mvcc_pin *pin,
                             struct kv_wait *wait)
{
    assert_int_equal(kv_await(wait), 0);
    assert_int_equal(mvcc_pruned(kv->mvcc), 4);
    assert_int_equal(
        count_at(kv, (struct mvcc_range){.rev = 2, .pinned = true}),
        ERR_COMPACTED);
    mvcc_unpin(pin);
}

static void test_hash_does_not_depend_on_pins(void **state)
{
    struct kv *kv = *state;
    struct kv_wait wait = KV_WAIT_INIT;
    struct mvcc_pin *pin = compact_pinned(kv, MVCC_PIN_CLIENT, &wait);
    struct mvcc_hash pinned;
    struct mvcc_hash pruned;

    assert_compaction_waits(kv);
    assert_int_equal(mvcc_hash_kv(kv->mvcc, 0, &pinned), 0);
    mvcc_pin_move(pin, 4);
    assert_overtaken(kv, pin, &wait);
    assert_int_equal(mvcc_hash_kv(kv->mvcc, 0, &pruned), 0);
    assert_int_equal(pinned.hash, pruned.hash);
    assert_int_equal(pinned.compact_rev, pruned.compact_rev);
}

static void test_only_a_client_can_stall(void **state)
{
    struct kv *kv = *state;
    struct kv_wait wait = KV_WAIT_INIT;
    struct mvcc_pin *member;
    struct mvcc_pin *client;

    kv->config.pin_stall_ns = 1;
    kv_reopen(kv);
    member = compact_pinned(kv, MVCC_PIN_MEMBER, &wait);
    client = mvcc_pin(kv->mvcc, 2, MVCC_PIN_CLIENT);
    assert_compaction_waits(kv);
    mvcc_unpin(member);
    assert_overtaken(kv, client, &wait);
}

static void test_a_limit_overtakes_only_watchers(void **state)
{
    struct kv *kv = *state;
    struct kv_wait wait = KV_WAIT_INIT;
    struct mvcc_pin *reader = compact_pinned(kv, MVCC_PIN_CLIENT, &wait);
    struct mvcc_pin *watcher = mvcc_pin(kv->mvcc, 2, MVCC_PIN_WATCHER);

    mvcc_overtake_watchers(kv->mvcc);
    assert_compaction_waits(kv);
    mvcc_unpin(reader);
    assert_overtaken(kv, watcher, &wait);
}

static void test_wait_is_bounded(void **state)
{
    struct kv *kv = *state;
    struct kv_wait wait = KV_WAIT_INIT;

    kv->config.pin_wait_ns = 100 * NS_PER_MS;
    kv_reopen(kv);
    assert_overtaken(kv, compact_pinned(kv, MVCC_PIN_MEMBER, &wait), &wait);
}

static void test_growth_is_bounded(void **state)
{
    struct kv *kv = *state;
    struct kv_wait wait = KV_WAIT_INIT;
    char value[100000] = {0};
    struct mvcc_pin *pin;

    kv->config.quota_bytes = 2000000;
    kv_reopen(kv);
    pin = compact_pinned(kv, MVCC_PIN_MEMBER, &wait);
    assert_compaction_waits(kv);
    memset(value, 'v', sizeof(value) - 1);
    for (int i = 0; i < 12; i++)
        kv_put(kv, "other", value);
    assert_overtaken(kv, pin, &wait);
}

/* NOSPACE stops the growth before the store reaches its quota. */
static void test_no_wait_near_the_quota(void **state)
{
    struct kv *kv = *state;
    struct kv_wait wait = KV_WAIT_INIT;

    kv->config.quota_bytes = store_size(kv->store).total * 21 / 20;
    kv_reopen(kv);
    assert_overtaken(kv, compact_pinned(kv, MVCC_PIN_MEMBER, &wait), &wait);
}

static void test_free_pages_are_space(void **state)
{
    struct kv *kv = *state;
    struct kv_wait emptied = KV_WAIT_INIT;
    struct kv_wait wait = KV_WAIT_INIT;
    char value[100000] = {0};
    struct mvcc_pin *pin;

    memset(value, 'v', sizeof(value) - 1);
    for (int i = 0; i < 20; i++)
        kv_put(kv, "other", value);
    assert_int_equal(
        mvcc_compact(kv->mvcc, kv_put(kv, "other", ""), kv_done, &emptied), 0);
    kv_mark(kv);
    assert_int_equal(kv_await(&emptied), 0);
    kv->config.quota_bytes = store_size(kv->store).total;
    kv_reopen(kv);

    pin = compact_pinned(kv, MVCC_PIN_MEMBER, &wait);
    for (int i = 0; i < 3; i++) {
        kv_put(kv, "other", "");
        kv_flush(kv);
    }
    assert_true(mvcc_pruned(kv->mvcc) < mvcc_compacted(kv->mvcc));
    mvcc_unpin(pin);
    assert_int_equal(kv_await(&wait), 0);
}

static void test_read_within_a_revision(void **state)
{
    static const int counts[] = {1, 1, 0, 1, 0};
    struct kv *kv = *state;
    struct mvcc_range range = {.rev = kv_put(kv, "k", "v")};

    mvcc_txn_begin(kv->mvcc);
    mvcc_txn_put(kv->mvcc, text("other"), text(""), 0);
    mvcc_txn_delete(kv->mvcc, text("k"), text(""));
    mvcc_txn_put(kv->mvcc, text("k"), text("again"), 0);
    mvcc_txn_delete(kv->mvcc, text("k"), text(""));
    mvcc_txn_end(kv->mvcc);
    kv_mark(kv);
    kv_put(kv, "k", "later");
    for (; range.changes < 5; range.changes++)
        assert_int_equal(count_at(kv, range), counts[range.changes]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KV_TEST(test_hash_does_not_depend_on_pins),
        KV_TEST(test_only_a_client_can_stall),
        KV_TEST(test_a_limit_overtakes_only_watchers),
        KV_TEST(test_wait_is_bounded),
        KV_TEST(test_growth_is_bounded),
        KV_TEST(test_no_wait_near_the_quota),
        KV_TEST(test_free_pages_are_space),
        KV_TEST(test_read_within_a_revision),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
