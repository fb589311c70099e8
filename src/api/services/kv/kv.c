/* Implements the KV service; read.c and range_stream.c serve its reads. Other
 * requests are validated here and proposed, and receive their response once they
 * are applied. */
#include "services/kv.h"

#include "range_stream.h"
#include "read.h"
#include "services/access.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/codec.h"

/* ---- writes ---- */

static void open_put(struct rpc_call *call)
{
    Etcdserverpb__PutRequest req;
    int err;

    if (request_read_put(call->request, &req) < 0) {
        call_fail_malformed(call);
        return;
    }
    rpc_load_set_key(call, codec_bytes(req.key));
    /* As in etcd, the quota is checked before the request is validated. */
    if (!call_within_quota(call, request_put_cost(&req), open_put))
        return;
    err = request_check_put(&req);
    if (err == 0)
        err = call_admit_put(call, &req);
    if (err < 0)
        call_fail(call, err);
    else
        call_propose(call, SERVICE_PUT, REQUEST_PUT, call->request);
}

static void open_delete_range(struct rpc_call *call)
{
    const Etcdserverpb__DeleteRangeRequest *req =
        call_unpack(call, &etcdserverpb__delete_range_request__descriptor);
    int err;

    if (req == NULL)
        return;
    rpc_load_set_key(call, codec_bytes(req->key));
    err = request_check_delete(req);
    if (err < 0)
        rpc_fail(call, err);
    else
        call_propose(call, SERVICE_DELETE_RANGE, REQUEST_DELETE_RANGE,
                     call->request);
}

/* The compares of a write transaction may cover this many keys in total. Every
 * member evaluates compares on its main loop, also on replay after a restart,
 * and cannot cancel them. A compare of values or leases reads records, so each
 * of its keys counts RECORD_WEIGHT times. */
#define COMPARED_MAX 1000000
#define RECORD_WEIGHT 8

static int64_t weigh_compare(const struct rpc_call *call,
                             const Etcdserverpb__Compare *compare)
{
    const struct mvcc_range range = {
        .key = codec_bytes(compare->key),
        .end = codec_bytes(compare->range_end),
    };
    bool reads =
        compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE ||
        compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE;
    bool positive =
        compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION ||
        compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE ||
        compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;

    /* A compare of one key is not counted. Neither is a test for an empty range
     * (version or revision equal to 0), which fails at the first key. */
    if (compare->range_end.len == 0 ||
        (positive && compare->version == 0 &&
         compare->result == ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL))
        return 0;
    return access_count(call, &range, COMPARED_MAX + 1) *
           (reads ? RECORD_WEIGHT : 1);
}

/* Subtracts the weight of all compares, including nested ones, from *left.
 * Returns false if it exceeds *left. The nesting depth has already been
 * checked. */
static bool may_compare(const struct rpc_call *call,
                        const Etcdserverpb__TxnRequest *req, int64_t *left);

static bool ops_may_compare(const struct rpc_call *call,
                            Etcdserverpb__RequestOp **ops, size_t n,
                            int64_t *left)
{
    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case ==
                ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN &&
            !may_compare(call, ops[i]->request_txn, left))
            return false;
    return true;
}

static bool may_compare(const struct rpc_call *call,
                        const Etcdserverpb__TxnRequest *req, int64_t *left)
{
    for (size_t i = 0; i < req->n_compare && *left >= 0; i++)
        *left -= weigh_compare(call, req->compare[i]);
    return *left >= 0 &&
           ops_may_compare(call, req->success, req->n_success, left) &&
           ops_may_compare(call, req->failure, req->n_failure, left);
}

/* Returns the key of the first compare, or else that of the first success
 * operation. The result is empty if there is neither. */
static ProtobufCBinaryData first_txn_key(const Etcdserverpb__TxnRequest *req)
{
    const Etcdserverpb__RequestOp *op;

    if (req->n_compare > 0)
        return req->compare[0]->key;
    if (req->n_success == 0)
        return (ProtobufCBinaryData){0};
    op = req->success[0];
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return op->request_range->key;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return op->request_put->key;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return op->request_delete_range->key;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return first_txn_key(op->request_txn);
    default:
        return (ProtobufCBinaryData){0};
    }
}

/* Logs which of chorad's own limits a transaction exceeds, and returns the error for it.
 * The error cannot name the limit, because etcd's Go client recognizes it by its whole
 * text. */
static int exceed_txn_limit(const char *limit)
{
    static struct log_rate rate;
    uint64_t others;

    if (log_rate_allows(&rate, clock_mono_ns(), &others))
        log_warn("refused a transaction with too many operations; split it",
                 LOG_STR("limit", limit),
                 LOG_U64("others-since-last-line", others));
    return ERR_TOO_MANY_OPS;
}

static void start_txn(struct rpc_call *call, Etcdserverpb__TxnRequest *req)
{
    int64_t left = COMPARED_MAX;
    ProtobufCBinaryData key = first_txn_key(req);
    struct access access;

    rpc_load_set_key(call, codec_bytes(key));
    if (request_txn_is_readonly(req))
        read_start_txn(call, req);
    /* A caller without permission must not learn from ERR_TOO_MANY_OPS how many
     * keys there are. Its request is proposed, and is denied at apply time,
     * before any compare is evaluated. */
    else if (!may_compare(call, req, &left) &&
             access_txn(call, req, &access) == 0)
        rpc_fail(call, exceed_txn_limit(
                           "compares of 1,000,000 keys or 125,000 values"));
    else
        call_propose(call, SERVICE_TXN, REQUEST_TXN, call->request);
}

/* A transaction is refused before it is unpacked if its compares and
 * operations, including nested ones, total about this many times max_txn_ops or
 * more. request_check_txn checks a smaller one after unpacking. */
#define TXN_OPS_FACTOR 100

/* Call this before unpacking the request, because the decoder recurses once for
 * each level of nesting. */
static int check_txn_size(const struct rpc_call *call)
{
    int err = codec_txn_depth(call->request);

    if (err == ERR_TOO_MANY_OPS)
        return exceed_txn_limit("511 levels of nested transactions");
    if (err < 0)
        return err;
    return codec_txn_ops(call->request) / TXN_OPS_FACTOR >
                   services_of(call)->config.max_txn_ops
               ? exceed_txn_limit("100 times --max-txn-ops in all levels")
               : 0;
}

static void open_txn(struct rpc_call *call)
{
    int err = check_txn_size(call);
    Etcdserverpb__TxnRequest *req;

    if (err == ERR_MALFORMED) {
        call_fail_malformed(call);
        return;
    }
    if (err < 0) {
        rpc_fail(call, err);
        return;
    }
    req = call_unpack(call, &etcdserverpb__txn_request__descriptor);
    if (req == NULL ||
        !call_within_quota(call, request_txn_cost(req), open_txn))
        return;
    err = request_check_txn(req, services_of(call)->config.max_txn_ops,
                            &call->arena);
    if (err == 0)
        err = call_admit_txn(call, req);
    if (err < 0)
        call_fail(call, err);
    else
        start_txn(call, req);
}

static void open_compact(struct rpc_call *call)
{
    if (call_unpack(call, &etcdserverpb__compaction_request__descriptor) !=
            NULL &&
        call_require_root(call))
        call_propose(call, SERVICE_COMPACTION, REQUEST_COMPACTION,
                     call->request);
}

static bool is_readonly_txn(const struct rpc_call *call, bool only_serializable)
{
    struct arena arena = {0};
    const Etcdserverpb__TxnRequest *req = (const void *)codec_unpack(
        &etcdserverpb__txn_request__descriptor, &arena, call->request);
    bool matches = req != NULL && request_txn_is_readonly(req) &&
                   (!only_serializable || request_txn_is_serializable(req));

    arena_close(&arena);
    return matches;
}

bool kv_is_read(const struct rpc_call *call)
{
    if (call->method->open == open_txn)
        return check_txn_size(call) == 0 && is_readonly_txn(call, false);
    return call->method->open == read_start_range ||
           call->method->open == range_stream_open;
}

bool kv_is_serializable_read(const struct rpc_call *call)
{
    Etcdserverpb__RangeRequest req;

    if (call->method->open == open_txn)
        return check_txn_size(call) == 0 && is_readonly_txn(call, true);
    return (call->method->open == read_start_range ||
            call->method->open == range_stream_open) &&
           request_read_range(call->request, &req) == 0 && req.serializable;
}

/* As in etcd, a learner serves a Range only if it is serializable. A rejoining
 * member also counts as a learner, but serves no Range, because its store may
 * be incomplete. */
static bool range_on_learner(const struct rpc_call *call)
{
    return !node_is_rejoining(services_of(call)->node) &&
           kv_is_serializable_read(call);
}

static const struct rpc_method methods[] = {
    {.name = "Range",
     .kind = RPC_UNARY,
     .open = read_start_range,
     .on_learner = range_on_learner},
    {.name = "RangeStream",
     .kind = RPC_SERVER_STREAM,
     .open = range_stream_open,
     .on_drained = range_stream_drained,
     .on_done = range_stream_done},
    {.name = "Put", .kind = RPC_UNARY, .open = open_put},
    {.name = "DeleteRange", .kind = RPC_UNARY, .open = open_delete_range},
    {.name = "Txn", .kind = RPC_UNARY, .open = open_txn},
    {.name = "Compact", .kind = RPC_UNARY, .open = open_compact},
};

const struct rpc_service service_kv = {
    .name = "etcdserverpb.KV",
    .methods = methods,
    .n = sizeof(methods) / sizeof(methods[0]),
    .preset_metrics = true,
};
