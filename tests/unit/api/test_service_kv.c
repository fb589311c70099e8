/* The KV service of a member: reads short, wide and in pieces, writes, and what is
 * refused before it goes anywhere. */
#include "test_service_member.h"

#include "chorad/base/budget.h"
#include "chorad/grpc_local.h"

static void a_key_is_put_read_and_deleted(void **state)
{
    struct member *m = *state;
    Etcdserverpb__DeleteRangeRequest del =
        ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    const Etcdserverpb__DeleteRangeResponse *deleted;
    int64_t rev = put_key(m, "a", "1", 0);
    const Etcdserverpb__RangeResponse *got = get_range(m, "a", "");

    assert_int_equal(got->n_kvs, 1);
    assert_int_equal(got->kvs[0]->mod_revision, rev);
    assert_bin(got->kvs[0]->value, "1");
    del.key = bin("a");
    deleted = ask(m, "etcdserverpb.KV/DeleteRange", &del.base,
                  &etcdserverpb__delete_range_response__descriptor);
    assert_int_equal(deleted->deleted, 1);
    assert_int_equal(get_range(m, "a", "")->count, 0);
}

#define MANY 3000

/* So many that a worker reads them, and so long that the client takes the answer
 * slice by slice. */
static void put_many(struct member *m)
{
    static char value[100];
    struct client_call calls[50];

    memset(value, 'v', sizeof(value) - 1);
    for (unsigned i = 0; i < MANY; i += 50) {
        for (unsigned k = 0; k < 50; k++) {
            Etcdserverpb__PutRequest req = ETCDSERVERPB__PUT_REQUEST__INIT;
            char key[16];

            (void)snprintf(key, sizeof(key), "many/%04u", i + k);
            req.key = bin(key);
            req.value = bin(value);
            ask_start(m, &calls[k], "etcdserverpb.KV/Put", &req.base);
        }
        for (unsigned k = 0; k < 50; k++)
            (void)ask_finish(m, &calls[k],
                             &etcdserverpb__put_response__descriptor);
    }
}

static void assert_many(size_t at, const Mvccpb__KeyValue *kv)
{
    char key[16];

    (void)snprintf(key, sizeof(key), "many/%04zu", at);
    assert_bin(kv->key, key);
    assert_int_equal(kv->value.len, 99);
}

static void a_wide_range_is_whole(void **state)
{
    struct member *m = *state;
    const Etcdserverpb__RangeResponse *got;

    put_many(m);
    got = get_range(m, "many/", "many0");
    assert_int_equal(got->count, MANY);
    assert_int_equal(got->n_kvs, MANY);
    for (size_t i = 0; i < got->n_kvs; i++)
        assert_many(i, got->kvs[i]);
}

static void a_streamed_range_is_the_same(void **state)
{
    struct member *m = *state;
    Etcdserverpb__RangeRequest req = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeStreamResponse *piece;
    struct client_call c;
    size_t pieces = 0;
    size_t n = 0;

    req.key = bin("many/");
    req.range_end = bin("many0");
    open_stream(m, &c, "etcdserverpb.KV/RangeStream", &req.base);
    for (;; pieces++) {
        piece =
            receive(m, &c, &etcdserverpb__range_stream_response__descriptor);
        if (piece == NULL)
            break;
        for (size_t i = 0; i < piece->range_response->n_kvs; i++, n++)
            assert_many(n, piece->range_response->kvs[i]);
    }
    stream_status(&c, 0, "");
    end(&c);
    assert_int_equal(n, MANY);
    assert_true(pieces > 3);
}

static void a_stream_neither_sorts_nor_filters(void **state)
{
    struct member *m = *state;
    Etcdserverpb__RangeRequest req = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct client_call c;

    req.key = bin("many/");
    req.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    open_stream(m, &c, "etcdserverpb.KV/RangeStream", &req.base);
    assert_null(
        receive(m, &c, &etcdserverpb__range_stream_response__descriptor));
    stream_status(&c, err_grpc_status(ERR_STREAM_SORT),
                  err_text(ERR_STREAM_SORT));
    end(&c);
    req.sort_order = 0;
    req.min_mod_revision = 1;
    open_stream(m, &c, "etcdserverpb.KV/RangeStream", &req.base);
    assert_null(
        receive(m, &c, &etcdserverpb__range_stream_response__descriptor));
    stream_status(&c, err_grpc_status(ERR_STREAM_FILTER),
                  err_text(ERR_STREAM_FILTER));
    end(&c);
}

/* If the key isn't there it is put; else it is read. */
static const Etcdserverpb__TxnResponse *put_new(struct member *m,
                                                const char *key, bool writes)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT;
    Etcdserverpb__RequestOp then = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp otherwise = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__Compare *compares[] = {&compare};
    Etcdserverpb__RequestOp *thens[] = {&then};
    Etcdserverpb__RequestOp *otherwises[] = {&otherwise};

    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    compare.key = put.key = range.key = bin(key);
    compare.target_union_case =
        ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    then.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    then.request_put = &put;
    otherwise.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    otherwise.request_range = &range;
    txn.n_compare = txn.n_failure = 1;
    txn.n_success = writes;
    txn.compare = compares;
    txn.success = thens;
    txn.failure = otherwises;
    return ask(m, "etcdserverpb.KV/Txn", &txn.base,
               &etcdserverpb__txn_response__descriptor);
}

static void transactions_choose(void **state)
{
    struct member *m = *state;
    const Etcdserverpb__TxnResponse *got;

    assert_true(put_new(m, "t", false)->succeeded);
    assert_true(put_new(m, "t", true)->succeeded);
    got = put_new(m, "t", true);
    assert_false(got->succeeded);
    assert_int_equal(got->responses[0]->response_range->count, 1);
    assert_false(put_new(m, "t", false)->succeeded);
}

/* Each member would do it on its loop. */
static void who_compares_very_much_is_refused(void **state)
{
    enum { MOST = 1000000 / (8 * MANY) };
    struct member *m = *state;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT;
    Etcdserverpb__Compare *compares[MOST + 1];
    Etcdserverpb__RequestOp then = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp *thens[] = {&then};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    const Etcdserverpb__TxnResponse *got;

    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
    compare.key = bin("many/");
    compare.range_end = bin("many0");
    for (size_t i = 0; i <= MOST; i++)
        compares[i] = &compare;
    put.key = bin("compared");
    then.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    then.request_put = &put;
    txn.compare = compares;
    txn.success = thens;
    txn.n_success = 1;
    txn.n_compare = MOST + 1;
    refused(m, "etcdserverpb.KV/Txn", &txn.base, GRPC_INVALID_ARGUMENT,
            "etcdserver: too many operations in txn request");
    /* That there is none of them shows at the first one. */
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
    compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
    compare.version = 0;
    got = ask(m, "etcdserverpb.KV/Txn", &txn.base,
              &etcdserverpb__txn_response__descriptor);
    assert_false(got->succeeded);
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
    compare.value = bin("");
    txn.n_compare = MOST;
    (void)ask(m, "etcdserverpb.KV/Txn", &txn.base,
              &etcdserverpb__txn_response__descriptor);
    assert_int_equal(get_range(m, "compared", "")->count, 1);
}

static void what_cant_be_is_refused(void **state)
{
    struct member *m = *state;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest del =
        ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    static const char *const methods[] = {"Range", "Put", "DeleteRange", "Txn",
                                          "Compact"};
    char *value = mem_alloc(1600 * 1024);

    refused(m, "etcdserverpb.KV/Put", &put.base, GRPC_INVALID_ARGUMENT,
            "etcdserver: key is not provided");
    refused(m, "etcdserverpb.KV/Range", &range.base, GRPC_INVALID_ARGUMENT,
            "etcdserver: key is not provided");
    refused(m, "etcdserverpb.KV/DeleteRange", &del.base, GRPC_INVALID_ARGUMENT,
            "etcdserver: key is not provided");
    range.key = bin("a");
    range.revision = 1000000;
    refused(m, "etcdserverpb.KV/Range", &range.base, GRPC_OUT_OF_RANGE,
            "etcdserver: mvcc: required revision is a future revision");
    put.key = bin("a");
    put.value = (ProtobufCBinaryData){1600 * 1024, (uint8_t *)value};
    memset(value, 'v', 1600 * 1024);
    refused(m, "etcdserverpb.KV/Put", &put.base, GRPC_INVALID_ARGUMENT,
            "etcdserver: request is too large");
    free(value);
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        char method[48];

        (void)snprintf(method, sizeof(method), "etcdserverpb.KV/%s",
                       methods[i]);
        assert_unary(&m->client, method, "\x0a\xff", 2, GRPC_INTERNAL,
                     "grpc: error unmarshalling request: proto: cannot parse "
                     "invalid wire-format data");
    }
}

static void what_is_compacted_is_gone(void **state)
{
    struct member *m = *state;
    Etcdserverpb__CompactionRequest req =
        ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;

    (void)put_key(m, "c", "1", 0);
    req.revision = put_key(m, "c", "2", 0);
    (void)ask(m, "etcdserverpb.KV/Compact", &req.base,
              &etcdserverpb__compaction_response__descriptor);
    range.key = bin("c");
    range.revision = req.revision - 1;
    refused(m, "etcdserverpb.KV/Range", &range.base, GRPC_OUT_OF_RANGE,
            "etcdserver: mvcc: required revision has been compacted");
}

/* ---- a client that takes no answers ---- */

struct unread {
    size_t charged;
    struct member *member;
    struct loop_task task;
    const char *path;
    struct buf request;
    int code;
};

static size_t leaves_much(void *user)
{
    (void)user;
    return (size_t)300 * 1024 * 1024;
}

static void pass_over(void *user, struct bytes message)
{
    (void)user;
    (void)message;
}

static void charge_unread(struct unread *u, size_t bytes)
{
    budget_charge(shard_account(shards_at(u->member->client.shards, 0)),
                  BUDGET_SENDING, &u->charged, bytes);
}

static void note_code(void *user, int code, const char *text)
{
    struct unread *u = user;

    if (code != 0)
        assert_string_equal(text, "etcdserver: too many requests");
    u->code = code;
    charge_unread(u, 0);
    uv_sem_post(&u->member->sem);
}

static void ask_inside(struct loop_task *task)
{
    static const struct rpc_local_handler handler = {
        .on_message = pass_over, .backlog = leaves_much, .on_end = note_code};
    static const struct rpc_metadata nobody = {0};
    struct unread *u = container_of(task, struct unread, task);
    const struct fixture *server = &u->member->client;
    struct rpc_local *local =
        rpc_local_open(server->server, shards_at(server->shards, 0), u->path,
                       &nobody, &handler, u);

    charge_unread(u, leaves_much(u));
    (void)rpc_local_send(local, bytes_of(u->request.data, u->request.len));
}

static void assert_code(struct member *m, const char *path,
                        const ProtobufCMessage *req, int code)
{
    struct unread u = {.member = m, .task.run = ask_inside, .path = path};

    codec_pack(&u.request, req);
    shard_post(shards_at(m->client.shards, 0), &u.task);
    uv_sem_wait(&m->sem);
    assert_int_equal(u.code, code);
    buf_close(&u.request);
}

/* What is made while it is taken costs nothing; all else has to lie in memory. */
static void who_reads_nothing_gets_no_more(void **state)
{
    static const char *const keys[] = {"u/small", "u/wide"};
    struct member *m = *state;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp *ops[] = {&op};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    char *value = mem_zalloc(300 * 1024 + 1);

    memset(value, 'v', 300 * 1024);
    (void)put_key(m, keys[0], "v", 0);
    (void)put_key(m, keys[1], value, 0);
    free(value);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &range;
    txn.success = ops;
    txn.n_success = 1;
    for (int i = 0; i < 2; i++) {
        range.key = bin(keys[i]);
        assert_code(m, "/etcdserverpb.KV/Txn", &txn.base, GRPC_OK);
        assert_code(m, "/etcdserverpb.KV/Range", &range.base, GRPC_OK);
    }
    range.key = bin("u/");
    range.range_end = bin("u0");
    assert_code(m, "/etcdserverpb.KV/Range", &range.base, GRPC_OK);
    range.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    assert_code(m, "/etcdserverpb.KV/Range", &range.base, GRPC_OK);
    range.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    assert_code(m, "/etcdserverpb.KV/Range", &range.base, GRPC_OK);
    range.keys_only = true;
    assert_code(m, "/etcdserverpb.KV/Range", &range.base, GRPC_UNKNOWN);
    assert_code(m, "/etcdserverpb.KV/Txn", &txn.base, GRPC_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_is_put_read_and_deleted),
        cmocka_unit_test(a_wide_range_is_whole),
        cmocka_unit_test(a_streamed_range_is_the_same),
        cmocka_unit_test(a_stream_neither_sorts_nor_filters),
        cmocka_unit_test(transactions_choose),
        cmocka_unit_test(who_compares_very_much_is_refused),
        cmocka_unit_test(what_cant_be_is_refused),
        cmocka_unit_test(what_is_compacted_is_gone),
        cmocka_unit_test(who_reads_nothing_gets_no_more),
    };

    return cmocka_run_group_tests(tests, open_member, shut_member);
}
