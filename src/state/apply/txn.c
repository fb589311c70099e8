/* Applies a transaction in three steps: selects the branches, checks that every
 * operation can succeed, then executes them. */
#include "txn.h"

#include "internal.h"
#include "state/query/encode.h"
#include <string.h>

/* ---- compares ---- */

/* The state of one compare. A compare on a range must hold for every key in
 * it. */
struct compare {
    const Etcdserverpb__Compare *want;
    bool seen;
    bool holds;
};

static bool result_holds(const Etcdserverpb__Compare *want, int order)
{
    switch (want->result) {
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL:
        return order == 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL:
        return order != 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER:
        return order > 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS:
        return order < 0;
    default:
        return true;
    }
}

/* Returns the number to compare with, or 0 if the union member that is set does
 * not match the target. */
static int64_t wanted_number(const Etcdserverpb__Compare *want)
{
    static const struct {
        Etcdserverpb__Compare__CompareTarget target;
        Etcdserverpb__Compare__TargetUnionCase set;
    } match[] = {
        {ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION,
         ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION},
        {ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE,
         ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION},
        {ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD,
         ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION},
        {ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE,
         ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE},
    };

    for (size_t i = 0; i < sizeof(match) / sizeof(match[0]); i++)
        if (want->target == match[i].target &&
            want->target_union_case == match[i].set)
            return want->version; /* the union's members share storage */
    return 0;
}

static int compare_kv(const Etcdserverpb__Compare *want,
                      const struct mvcc_kv *kv,
                      const struct mvcc_fields *fields)
{
    int64_t number = wanted_number(want);

    switch (want->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        return order_i64(kv->version, number);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        return order_i64(kv->create_rev, number);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD:
        return order_i64(kv->mod_rev, number);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        return order_i64(fields->lease, number);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE: {
        struct bytes value = {NULL, 0};
        if (want->target_union_case ==
            ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE)
            value = codec_bytes(want->value);
        return bytes_cmp(fields->value, value);
    }
    default:
        return 0;
    }
}

/* Stops the scan at the first key for which the compare fails. */
static int visit_compare(void *arg, const struct mvcc_kv *kv)
{
    struct compare *c = arg;
    struct mvcc_fields fields = {0};

    c->seen = true;
    if (kv->record.data != NULL && mvcc_decode(kv->record, &fields) < 0)
        return ERR_CORRUPT;
    c->holds = result_holds(c->want, compare_kv(c->want, kv, &fields));
    return c->holds ? 0 : MVCC_ENOUGH;
}

/* A read error is returned, not treated as a failed compare: an unreadable
 * record must never select a branch. */
static int check_compare(const struct view *view,
                         const Etcdserverpb__Compare *want, bool *holds)
{
    bool by_value =
        want->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    bool by_lease =
        want->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE;
    /* The index has the version and the revisions. The value and the lease are
     * read from the record. */
    struct mvcc_range range = {
        .key = codec_bytes(want->key),
        .end = codec_bytes(want->range_end),
        .want = by_value || by_lease ? MVCC_RECORDS : MVCC_KEYS,
    };
    struct mvcc_range_result result;
    struct compare c = {.want = want};
    int err = view->range(view->source, &range, visit_compare, &c, &result);

    if (err < 0)
        return err;
    if (c.seen)
        *holds = c.holds;
    else if (by_value)
        /* A request cannot express a missing value, so every value compare on a
         * missing key fails. */
        *holds = false;
    else
        *holds = result_holds(want, order_i64(0, wanted_number(want)));
    return 0;
}

static void push_taken(struct txn_run *run, bool taken)
{
    if (run->len == run->cap) {
        size_t cap = run->cap > 0 ? run->cap * 2 : 16;
        bool *fresh = arena_alloc(run->arena, cap * sizeof(bool));

        /* The old array is freed with the arena. */
        if (run->len > 0)
            memcpy(fresh, run->taken, run->len * sizeof(bool));
        run->taken = fresh;
        run->cap = cap;
    }
    run->taken[run->len++] = taken;
}

struct branch {
    Etcdserverpb__RequestOp **ops;
    size_t n;
};

static struct branch branch_of(const Etcdserverpb__TxnRequest *req, bool taken)
{
    return taken ? (struct branch){req->success, req->n_success}
                 : (struct branch){req->failure, req->n_failure};
}

/* Compares of nested transactions see the keys as they were before the
 * outermost one, as in etcd. */
int txn_decide(struct txn_run *run, const Etcdserverpb__TxnRequest *req)
{
    struct branch branch;
    bool holds = true;
    int err = 0;

    for (size_t i = 0; i < req->n_compare && holds && err == 0; i++)
        err = check_compare(run->view, req->compare[i], &holds);
    if (err < 0)
        return err;
    push_taken(run, holds);
    branch = branch_of(req, holds);
    for (size_t i = 0; i < branch.n && err == 0; i++)
        if (branch.ops[i]->request_case ==
            ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            err = txn_decide(run, branch.ops[i]->request_txn);
    return err;
}

/* ---- checks ---- */

static int precheck_range(const struct txn_run *run, int64_t asked)
{
    if (asked > run->rev)
        return ERR_FUTURE_REV;
    return asked != 0 && asked < run->compacted ? ERR_COMPACTED : 0;
}

/* Records a delete that extends to the end of the key space. As in etcd,
 * request_check_txn lets only such a delete cover a later put of the same
 * transaction. That put has no previous value or lease to keep, but etcd and
 * earlier releases propose one that asks for them. */
static void precheck_delete(struct txn_run *run,
                            const Etcdserverpb__DeleteRangeRequest *req)
{
    struct bytes from = codec_bytes(req->key);

    if (req->range_end.len != 1 || req->range_end.data[0] != 0)
        return;
    if (run->gone_from.data == NULL || bytes_cmp(from, run->gone_from) < 0)
        run->gone_from = from;
}

static int precheck_put(const struct txn_run *run,
                        const Etcdserverpb__PutRequest *req)
{
    const struct lessor *lessor =
        run->apply != NULL ? run->apply->config.lessor : NULL;
    struct bytes prev;
    int err = put_check(lessor, run->view, req, run->arena, &prev);

    if (err == 0 && (req->ignore_value || req->ignore_lease) &&
        run->gone_from.data != NULL &&
        bytes_cmp(codec_bytes(req->key), run->gone_from) >= 0)
        err = ERR_KEY_NOT_FOUND;
    return err;
}

/* Checks only the selected branches. The others may contain operations that
 * would fail. */
static int precheck_branch(struct txn_run *run,
                           const Etcdserverpb__TxnRequest *req)
{
    struct branch branch = branch_of(req, run->taken[run->at++]);
    int err = 0;

    for (size_t i = 0; i < branch.n && err == 0; i++) {
        const Etcdserverpb__RequestOp *op = branch.ops[i];

        switch (op->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            err = precheck_range(run, op->request_range->revision);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            err = precheck_put(run, op->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            precheck_delete(run, op->request_delete_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            err = precheck_branch(run, op->request_txn);
            break;
        default:
            break;
        }
    }
    return err;
}

int txn_precheck(struct txn_run *run, const Etcdserverpb__TxnRequest *req)
{
    run->at = 0;
    run->gone_from = (struct bytes){0};
    return precheck_branch(run, req);
}

/* ---- execution ---- */

/* etcdserverpb.TxnResponse and ResponseOp (proto/rpc_kv.proto). */
enum { TXN_SUCCEEDED = 2, TXN_RESPONSES = 3 };
enum {
    RESPONSE_OP_RANGE = 1,
    RESPONSE_OP_PUT = 2,
    RESPONSE_OP_DELETE = 3,
    RESPONSE_OP_TXN = 4
};

static int execute_branch(struct txn_run *run,
                          const Etcdserverpb__TxnRequest *req, struct buf *out);

size_t txn_changes(const struct txn_run *run)
{
    size_t n = 0;

    if (run->apply != NULL)
        (void)mvcc_txn_changes(run->apply->config.mvcc, &n);
    return n;
}

void txn_keep_remainder(struct txn_run *run, struct query_remainder *rest,
                        size_t changes, const struct buf *out)
{
    if (rest->len == 0) {
        query_remainder_close(rest);
        return;
    }
    /* The rest of the range is read after the commit, when the new revision
     * also contains this transaction's later writes. To exclude them, it is
     * read at the previous revision plus the first `changes` changes. */
    if (rest->rev > run->rev) {
        rest->rev = run->rev;
        rest->changes = (uint32_t)changes;
    }
    txn_remainders_add(&run->rests, out, rest);
}

static int execute_range(struct txn_run *run,
                         const Etcdserverpb__RangeRequest *req, struct buf *out)
{
    const struct apply_header bare = {0};
    struct query_remainder rest = {.max = run->rests.max};
    int err = 0;

    if (run->wanted)
        err = range_respond(run->view, req, bare, out,
                            run->streamed ? &rest : NULL);
    txn_keep_remainder(run, &rest, txn_changes(run), out);
    return err;
}

/* Each nested response has a header, but without the cluster and member ids. */
static int execute_op(struct txn_run *run, const Etcdserverpb__RequestOp *op,
                      struct buf *out)
{
    const struct apply_header bare = {0};
    size_t mark;
    int err = 0;

    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        /* The range sees the writes of the preceding operations. */
        mark = encode_begin(out, RESPONSE_OP_RANGE);
        err = execute_range(run, op->request_range, out);
        break;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        mark = encode_begin(out, RESPONSE_OP_PUT);
        err = put_execute(run, op->request_put, bare, out);
        break;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        mark = encode_begin(out, RESPONSE_OP_DELETE);
        err = delete_execute(run, op->request_delete_range, bare, out);
        break;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        mark = encode_begin(out, RESPONSE_OP_TXN);
        /* As in etcd, a nested transaction's header is empty. */
        apply_put_header(out, &bare);
        err = execute_branch(run, op->request_txn, out);
        break;
    default:
        return 0;
    }
    if (err == 0)
        txn_remainders_end_message(&run->rests, out, mark);
    return err;
}

static int execute_branch(struct txn_run *run,
                          const Etcdserverpb__TxnRequest *req, struct buf *out)
{
    bool taken = run->taken[run->at++];
    struct branch branch = branch_of(req, taken);

    encode_u64(out, TXN_SUCCEEDED, taken);
    for (size_t i = 0; i < branch.n; i++) {
        size_t mark = encode_begin(out, TXN_RESPONSES);
        int err = execute_op(run, branch.ops[i], out);

        if (err < 0)
            return err;
        txn_remainders_end_message(&run->rests, out, mark);
    }
    return 0;
}

/* The header is inserted at the start of the response afterwards, because its
 * revision depends on whether an operation has written. */
int txn_execute(struct txn_run *run, const Etcdserverpb__TxnRequest *req,
                struct apply_header header, struct buf *out)
{
    size_t start = out->len;
    struct buf head = {0};
    int err;

    run->at = 0;
    err = execute_branch(run, req, out);
    if (err < 0)
        return err;
    header.revision =
        run->apply != NULL ? apply_txn_revision(run->apply) : run->rev;
    apply_put_header(&head, &header);
    memcpy(encode_insert(out, start, head.len), head.data, head.len);
    txn_remainders_shift(&run->rests, start, head.len);
    buf_close(&head);
    return 0;
}

static int read_fixed(struct mvcc *mvcc, struct txn_run *run,
                      const Etcdserverpb__TxnRequest *req,
                      struct apply_header header, struct buf *out)
{
    int err = txn_decide(run, req);

    /* Read the compacted revision after the compares, because a compaction may
     * have run while they were evaluated. */
    run->compacted = mvcc_compacted(mvcc);
    if (err == 0)
        err = txn_precheck(run, req);
    if (err == 0)
        err = txn_execute(run, req, header, out);
    return err;
}

int apply_txn_begin(const struct apply_txn_reader *from,
                    const Etcdserverpb__TxnRequest *req,
                    struct apply_header header, struct buf *out,
                    struct query_remainder *rest)
{
    struct view_fixed fixed = {.reader = from->reader};
    struct view view = view_of_fixed(&fixed);
    size_t before = out->len;
    uint64_t until_ns = 0;
    int err;

    /* Retry at the newer revision if a compaction overtakes fixed.rev, because
     * the client did not choose that revision. A range that names a compacted
     * revision fails in the retry too. */
    do {
        struct txn_run run = {.view = &view,
                              .wanted = true,
                              .rev = mvcc_revision(from->mvcc),
                              .arena = from->arena,
                              .streamed = rest != NULL,
                              .rests.max = rest != NULL ? rest->max : 0};

        out->len = before;
        fixed.rev = run.rev;
        err = read_fixed(from->mvcc, &run, req, header, out);
        if (rest != NULL)
            txn_remainders_finish(&run.rests, out, rest);
        if (err == 0)
            err = query_remainder_pin(from->mvcc, rest);
        if (rest != NULL && err < 0)
            query_remainder_reset(rest);
    } while (err == ERR_COMPACTED && fixed.rev < mvcc_compacted(from->mvcc) &&
             range_may_retry(&until_ns));
    return err;
}

int apply_txn_read(struct mvcc *mvcc, struct mvcc_reader *reader,
                   const Etcdserverpb__TxnRequest *req,
                   struct apply_header header, struct arena *arena,
                   struct buf *out)
{
    struct apply_txn_reader from = {mvcc, reader, arena};

    return apply_txn_begin(&from, req, header, out, NULL);
}
