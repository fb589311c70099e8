/* Tests entries that are applied in slices, and transactions whose response is encoded
 * in slices. Both must give the same bytes as doing it at once. */
#include "test_apply.h"

#include "storage/mvcc/internal.h"

#define KEYS (MVCC_LISTED_MAX + 500)
#define LEASE 9

static void fill_keys(struct env *env, int n)
{
    assert_int_equal(grant(env, LEASE).err, 0);
    for (int i = 0; i < n; i++) {
        char key[16];

        (void)snprintf(key, sizeof(key), "k%05d", i * 7919 % n);
        assert_int_equal(put_lease(env, key, key, i % 50 != 0 ? LEASE : 0).err,
                         0);
    }
}

static int64_t count_keys(struct env *env)
{
    struct mvcc_range all = {.key = bytes_of("k", 1), .end = bytes_of("l", 1)};
    struct mvcc_range_result result;

    assert_int_equal(mvcc_range(env->kv->reader, &all, NULL, NULL, &result), 0);
    return result.count;
}

/* Returns the number of slices. Between them, readers see nothing of the entry. */
static int apply_sliced(struct env *env, enum request_kind kind,
                        const void *message, size_t slice, struct buf *body)
{
    int64_t rev = mvcc_revision(env->kv->mvcc);
    int64_t keys = count_keys(env);
    struct apply_result result = {0};
    struct buf packed = {0};
    struct shared *wrapped;
    int slices = 0;
    int err;

    codec_pack(&packed, message);
    wrapped = request_wrap(&(struct request_stamp){.id = 77}, kind,
                           bytes_of(packed.data, packed.len));
    env->index++;
    do {
        struct raft_entry entry = {.term = TERM,
                                   .index = env->index,
                                   .data = wrapped->data,
                                   .len = (uint32_t)wrapped->len};
        struct apply_job job = {
            .entry = &entry, .wanted = true, .slice = slice};

        assert_int_equal(mvcc_revision(env->kv->mvcc), rev);
        assert_int_equal(count_keys(env), keys);
        err = apply_entry(env->apply, &job, &result);
        /* The flush thread would wait for this reader, and the member would hang. */
        assert_int_equal(atomic_load(&env->kv->mvcc->own->epoch), 0);
        slices++;
    } while (err == ERR_AGAIN);
    assert_int_equal(err, 0);
    assert_int_equal(result.err, 0);
    assert_int_equal(mvcc_revision(env->kv->mvcc), rev + 1);
    *body = result.body;
    shared_unref(wrapped);
    buf_close(&packed);
    return slices;
}

/* What an entry has left behind. */
struct effect {
    struct buf body;
    uint32_t hash;
    int64_t keys;
    int slices;
};

static struct effect effect_of(enum request_kind kind, const void *message,
                               size_t slice)
{
    struct effect effect;
    struct mvcc_hash hash;
    struct env *env;
    void *state;

    env_setup(&state);
    env = state;
    fill_keys(env, KEYS);
    effect.slices = apply_sliced(env, kind, message, slice, &effect.body);
    effect.keys = count_keys(env);
    assert_int_equal(mvcc_hash_kv(env->kv->mvcc, 0, &hash), 0);
    effect.hash = hash.hash;
    env_teardown(&state);
    return effect;
}

static void assert_same_in_slices(enum request_kind kind, const void *message,
                                  int64_t keys_left)
{
    struct effect whole = effect_of(kind, message, 0);
    struct effect sliced = effect_of(kind, message, 256);

    assert_int_equal(whole.slices, 1);
    assert_true(sliced.slices >= MVCC_LISTED_MAX / 256);
    assert_int_equal(whole.keys, keys_left);
    assert_int_equal(sliced.keys, keys_left);
    assert_int_equal(sliced.hash, whole.hash);
    assert_int_equal(sliced.body.len, whole.body.len);
    assert_memory_equal(sliced.body.data, whole.body.data, whole.body.len);
    buf_close(&whole.body);
    buf_close(&sliced.body);
}

static Etcdserverpb__DeleteRangeRequest delete_of(const char *key,
                                                  const char *end)
{
    Etcdserverpb__DeleteRangeRequest req =
        ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;

    req.key = data(key);
    req.range_end = data(end);
    return req;
}

static Etcdserverpb__RangeRequest range_from(const char *key, const char *end)
{
    Etcdserverpb__RangeRequest req = ETCDSERVERPB__RANGE_REQUEST__INIT;

    req.key = data(key);
    req.range_end = data(end);
    return req;
}

static Etcdserverpb__RequestOp range_op(Etcdserverpb__RangeRequest *range)
{
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;

    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = range;
    return op;
}

static void test_delete(void **state)
{
    Etcdserverpb__DeleteRangeRequest req = delete_of("k00010", "l");

    (void)state;
    assert_same_in_slices(REQUEST_DELETE_RANGE, &req, 10);
}

static void test_revoke(void **state)
{
    Etcdserverpb__LeaseRevokeRequest req =
        ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;

    (void)state;
    req.id = LEASE;
    assert_same_in_slices(REQUEST_LEASE_REVOKE, &req, (KEYS + 49) / 50);
}

static void test_txn_that_reads_and_deletes(void **state)
{
    Etcdserverpb__TxnRequest req = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = range_from("k", "l");
    Etcdserverpb__DeleteRangeRequest del = delete_of("k00000", "k00100");
    Etcdserverpb__RequestOp read = range_op(&range);
    Etcdserverpb__RequestOp write = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp *ops[] = {&write, &read};

    (void)state;
    write.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    write.request_delete_range = &del;
    req.n_success = 2;
    req.success = ops;
    assert_same_in_slices(REQUEST_TXN, &req, KEYS - 100);
}

static void test_only_txns_over_ranges_are_sliced(void **state)
{
    struct env *env = *state;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT;
    Etcdserverpb__Compare *compares[] = {&compare};
    Etcdserverpb__RangeRequest range = range_from("k00001", "");
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RequestOp ops[] = {range_op(&range),
                                     ETCDSERVERPB__REQUEST_OP__INIT};
    Etcdserverpb__RequestOp *success[] = {&ops[0], &ops[1]};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;

    fill_keys(env, 100);
    put.key = data("k00002");
    put.value = data("new");
    ops[1].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    ops[1].request_put = &put;
    compare.key = data("k00001");
    compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER;
    txn.compare = compares;
    txn.n_compare = 1;
    txn.success = success;
    txn.n_success = 2;
    for (int ranged = 0; ranged < 3; ranged++) {
        struct buf body;

        compare.range_end = data(ranged == 1 ? "l" : "");
        range.range_end = data(ranged == 2 ? "l" : "");
        assert_int_equal(apply_sliced(env, REQUEST_TXN, &txn, 1, &body) > 1,
                         ranged > 0);
        buf_close(&body);
    }
}

/* Few results are sorted while the keys are visited, and many afterwards. */
static void test_txn_with_sorted_ranges(void **state)
{
    Etcdserverpb__TxnRequest req = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__RangeRequest few = range_from("k", "l");
    Etcdserverpb__RangeRequest all = range_from("k", "l");
    Etcdserverpb__DeleteRangeRequest del = delete_of("k00000", "");
    Etcdserverpb__RequestOp reads[] = {range_op(&few), range_op(&all)};
    Etcdserverpb__RequestOp write = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp *ops[] = {&write, &reads[0], &reads[1]};

    (void)state;
    few.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    few.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    few.limit = 3;
    all.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    write.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    write.request_delete_range = &del;
    req.n_success = 3;
    req.success = ops;
    assert_same_in_slices(REQUEST_TXN, &req, KEYS - 1);
}

/* ---- responses ---- */

static void assert_streamed(struct env *env,
                            const Etcdserverpb__TxnRequest *req, size_t max,
                            const struct buf *want)
{
    struct apply_txn_reader from = {env->kv->mvcc, env->kv->reader,
                                    &env->arena};
    struct apply_header header = {CLUSTER_ID, MEMBER_ID, 0, TERM};
    struct query_remainder rest = {.max = max};
    struct buf out = {0};

    assert_int_equal(apply_txn_begin(&from, req, header, &out, &rest), 0);
    assert_int_equal(out.len + rest.len, want->len);
    assert_true(out.len < max + 100);
    while (rest.len > 0)
        assert_int_equal(
            query_range_continue(env->kv->reader, &rest, max + 1, &out), 0);
    assert_int_equal(out.len, want->len);
    assert_memory_equal(out.data, want->data, want->len);
    query_remainder_close(&rest);
    buf_close(&out);
}

static void test_streamed_txn(void **state)
{
    struct env *env = *state;
    struct apply_header header = {CLUSTER_ID, MEMBER_ID, 0, TERM};
    Etcdserverpb__RangeRequest ranges[] = {
        range_from("k", "l"), range_from("none", ""), range_from("k00007", ""),
        range_from("k", "l")};
    Etcdserverpb__RequestOp reads[4];
    Etcdserverpb__RequestOp nested = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp *inner_ops[] = {&reads[1], &reads[3], &reads[0]};
    Etcdserverpb__RequestOp *ops[] = {&reads[0], &reads[1], &nested, &reads[2],
                                      &reads[1]};
    Etcdserverpb__TxnRequest inner = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__TxnRequest req = ETCDSERVERPB__TXN_REQUEST__INIT;
    struct buf want = {0};

    fill_keys(env, 700);
    ranges[3].sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD;
    for (size_t i = 0; i < 4; i++)
        reads[i] = range_op(&ranges[i]);
    inner.n_success = 3;
    inner.success = inner_ops;
    nested.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    nested.request_txn = &inner;
    req.n_success = 5;
    req.success = ops;
    assert_int_equal(apply_txn_read(env->kv->mvcc, env->kv->reader, &req,
                                    header, &env->arena, &want),
                     0);
    for (size_t max = 0; max < 2 * want.len; max = max * 3 / 2 + 7)
        assert_streamed(env, &req, max, &want);
    buf_close(&want);
}

/* With 2,000 keys, the first pass sees 8 KB of each value. The long values differ only
 * after that: some of them at once, some in a later pass, and some not at all. */
static void test_streamed_sort_by_value(void **state)
{
    struct env *env = *state;
    struct apply_header header = {CLUSTER_ID, MEMBER_ID, 0, TERM};
    Etcdserverpb__RangeRequest range = range_from("k", "l");
    Etcdserverpb__RequestOp read = range_op(&range);
    Etcdserverpb__RequestOp *ops[] = {&read};
    Etcdserverpb__TxnRequest req = ETCDSERVERPB__TXN_REQUEST__INIT;
    static char value[600000];

    fill_keys(env, 2000);
    for (int i = 0; i < 40; i++) {
        size_t len = sizeof(value) - 1 - (size_t)i % 2;
        char key[16];

        memset(value, 'v', len);
        value[len] = '\0';
        value[i < 8 ? 9000 : 590000] = (char)('a' + i * 7 % 5);
        (void)snprintf(key, sizeof(key), "k%05d", i * 31);
        assert_int_equal(put_lease(env, key, value, LEASE).err, 0);
    }
    req.n_success = 1;
    req.success = ops;
    range.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    for (int keys_only = 0; keys_only < 2; keys_only++) {
        struct buf want = {0};

        range.keys_only = keys_only;
        range.sort_order =
            keys_only ? ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND
                      : ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
        assert_int_equal(apply_txn_read(env->kv->mvcc, env->kv->reader, &req,
                                        header, &env->arena, &want),
                         0);
        assert_streamed(env, &req, 100000, &want);
        buf_close(&want);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_delete),
        cmocka_unit_test(test_revoke),
        cmocka_unit_test(test_txn_that_reads_and_deletes),
        cmocka_unit_test(test_txn_with_sorted_ranges),
        ENV_TEST(test_only_txns_over_ranges_are_sliced),
        ENV_TEST(test_streamed_txn),
        ENV_TEST(test_streamed_sort_by_value),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
