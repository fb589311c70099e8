/* What one turn may read of the past, and what a large transaction leaves. */
#include "test_mvcc.h"

#include "storage/mvcc/internal.h"

#define REVS 100
#define VALUE 100000

static int count_change(void *arg, const struct mvcc_change *change)
{
    assert_true(change->record.len > VALUE);
    ++*(int *)arg;
    return 0;
}

static void assert_past(struct kv *kv, struct mvcc_past past, int64_t next)
{
    int64_t got;
    int n = 0;

    assert_int_equal(mvcc_changes(kv->reader, &past, count_change, &n, &got),
                     0);
    assert_int_equal(got, next);
    assert_int_equal(n, next - past.from);
}

/* The first revision is 2. Both from the tail and from the disk. */
static void test_past_is_bounded_by_bytes(void **state)
{
    struct kv *kv = *state;
    char *value = mem_zalloc(VALUE + 1);

    memset(value, 'v', VALUE);
    for (int i = 0; i < REVS; i++)
        (void)kv_put(kv, "k", value);
    free(value);
    for (int flushed = 0; flushed < 2; flushed++) {
        assert_past(kv, (struct mvcc_past){2, 1000, 1000, 256 * 1024}, 5);
        assert_past(kv, (struct mvcc_past){2, 1000, 2, 256 * 1024}, 4);
        assert_past(kv, (struct mvcc_past){2, 1000, 1000, 1}, 3);
        assert_past(kv, (struct mvcc_past){2, 1000, 1000, 0}, REVS + 2);
        kv_flush(kv);
    }
}

static void test_change_list_is_bounded(void **state)
{
    struct kv *kv = *state;
    const struct txn *txn = &kv->mvcc->txn;

    mvcc_txn_begin(kv->mvcc);
    for (int i = 0; i < 100000; i++)
        mvcc_txn_put(kv->mvcc, text("k"), text("v"), 0);
    (void)mvcc_txn_end(kv->mvcc);
    kv_mark(kv);
    assert_int_equal(txn->len, 100000);
    assert_in_range(txn->cap, 1, MVCC_LISTED_MAX);
}

/* ---- keys that were deleted and not compacted yet ---- */

#define KEYS 20000

struct expected {
    bool live[KEYS];
    int next;
    int n;
};

static const char *key_at(int i)
{
    static char key[16];

    (void)snprintf(key, sizeof(key), "d/%05d", i);
    return key;
}

static int see_live(void *arg, const struct mvcc_kv *kv)
{
    struct expected *e = arg;

    while (!e->live[e->next])
        e->next++;
    assert_int_equal(bytes_cmp(kv->key, text(key_at(e->next))), 0);
    e->next++;
    e->n++;
    return 0;
}

static void assert_live(struct kv *kv, struct expected *e, int live)
{
    /* A leaf or two for each key that is there, whatever lies in between. */
    struct mvcc_budget budget = {.keys = 130 * (live + 2), .bytes = 1 << 30};
    struct mvcc_range range = {
        .key = text("d/"), .end = text("d0"), .want = MVCC_KEYS};
    struct mvcc_range_result result;

    e->next = e->n = 0;
    mvcc_reader_bound(kv->reader, &budget);
    assert_int_equal(mvcc_range(kv->reader, &range, see_live, e, &result), 0);
    mvcc_reader_bound(kv->reader, NULL);
    assert_int_equal(e->n, live);
    assert_int_equal(result.count, live);
}

static void test_deleted_keys_are_passed_over(void **state)
{
    struct kv *kv = *state;
    struct expected *e = mem_zalloc(sizeof(*e));
    struct prng prng = {7};

    mvcc_txn_begin(kv->mvcc);
    for (int i = 0; i < KEYS; i++)
        mvcc_txn_put(kv->mvcc, text(key_at(i)), text("v"), 0);
    (void)mvcc_txn_end(kv->mvcc);
    mvcc_txn_begin(kv->mvcc);
    assert_int_equal(mvcc_txn_delete(kv->mvcc, text("d/"), text("d0")), KEYS);
    (void)mvcc_txn_end(kv->mvcc);
    kv_mark(kv);
    for (int live = 0; live < 12; live++) {
        for (int n = 0; n < live; n++) {
            int i = (int)prng_below(&prng, KEYS);

            n -= e->live[i];
            e->live[i] = true;
            (void)kv_put(kv, key_at(i), "v");
        }
        assert_live(kv, e, live);
        mvcc_txn_begin(kv->mvcc);
        assert_int_equal(mvcc_txn_delete(kv->mvcc, text("d/"), text("d0")),
                         live);
        (void)mvcc_txn_end(kv->mvcc);
        kv_mark(kv);
        memset(e, 0, sizeof(*e));
    }
    free(e);
}

static int sum_leases(void *arg, const struct mvcc_kv *kv)
{
    assert_int_equal(kv->record.len, 0);
    *(int64_t *)arg += kv->lease;
    return 0;
}

/* Checks the lease of "k", alone and in a range, and whether its record was read. */
static void assert_lease(struct kv *kv, struct mvcc_range range, int64_t lease,
                         bool reads)
{
    range.key = text("k");
    range.want = MVCC_LEASES;
    for (int many = 0; many < 2; many++) {
        struct mvcc_budget budget = {.keys = 100, .bytes = 1000};
        struct mvcc_range_result result;
        int64_t sum = 0;

        range.end = text(many ? "l" : "");
        mvcc_reader_bound(kv->reader, &budget);
        assert_int_equal(
            mvcc_range(kv->reader, &range, sum_leases, &sum, &result), 0);
        mvcc_reader_bound(kv->reader, NULL);
        assert_int_equal(sum, lease);
        assert_int_equal(budget.bytes < 1000, reads);
    }
}

static void test_only_older_leases_need_records(void **state)
{
    struct kv *kv = *state;

    mvcc_txn_begin(kv->mvcc);
    mvcc_txn_put(kv->mvcc, text("k"), text("v"), 5);
    assert_int_equal(mvcc_txn_end(kv->mvcc), 2);
    mvcc_txn_begin(kv->mvcc);
    mvcc_txn_put(kv->mvcc, text("k"), text("v"), 6);
    mvcc_txn_put(kv->mvcc, text("k"), text("v"), 7);
    assert_int_equal(mvcc_txn_end(kv->mvcc), 3);
    kv_mark(kv);
    for (int flushed = 0; flushed < 2; flushed++) {
        assert_lease(kv, (struct mvcc_range){0}, 7, false);
        assert_lease(kv, (struct mvcc_range){.rev = 2}, 5, true);
        assert_lease(kv, (struct mvcc_range){.rev = 2, .changes = 1}, 6, true);
        kv_flush(kv);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KV_TEST(test_past_is_bounded_by_bytes),
        KV_TEST(test_change_list_is_bounded),
        KV_TEST(test_deleted_keys_are_passed_over),
        KV_TEST(test_only_older_leases_need_records),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
