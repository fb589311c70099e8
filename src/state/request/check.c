/* Validates a request before it is processed, and computes its cost against the
 * quota. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

int request_check_range(const Etcdserverpb__RangeRequest *req)
{
    if (req->key.len == 0)
        return ERR_EMPTY_KEY;
    if (req->sort_order < ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE ||
        req->sort_order > ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        req->sort_target < ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY ||
        req->sort_target > ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE)
        return ERR_BAD_SORT;
    return 0;
}

/* A put must not both supply a value or lease and ask to keep the existing
 * one. */
int request_check_put(const Etcdserverpb__PutRequest *req)
{
    if (req->key.len == 0)
        return ERR_EMPTY_KEY;
    if (req->ignore_value && req->value.len != 0)
        return ERR_VALUE_PROVIDED;
    if (req->ignore_lease && req->lease != 0)
        return ERR_LEASE_PROVIDED;
    return 0;
}

int request_check_delete(const Etcdserverpb__DeleteRangeRequest *req)
{
    return req->key.len == 0 ? ERR_EMPTY_KEY : 0;
}

static int check_op(const Etcdserverpb__RequestOp *op, int64_t budget)
{
    /* The decoder fails if a oneof member is not a valid message, so the
     * pointer that request_case selects is never NULL. */
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return request_check_range(op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return request_check_put(op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return request_check_delete(op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN: {
        const Etcdserverpb__TxnRequest *txn = op->request_txn;
        int64_t most = (int64_t)txn->n_compare;
        int err = 0;

        if (most < (int64_t)txn->n_success)
            most = (int64_t)txn->n_success;
        if (most < (int64_t)txn->n_failure)
            most = (int64_t)txn->n_failure;
        /* Nested transactions share the operation budget with their parent
         * (source: etcd's checkTxnRequest). */
        if (most > budget)
            return ERR_TOO_MANY_OPS;
        for (size_t i = 0; i < txn->n_compare; i++)
            if (txn->compare[i]->key.len == 0)
                return ERR_EMPTY_KEY;
        for (size_t i = 0; i < txn->n_success && err == 0; i++)
            err = check_op(txn->success[i], budget - most);
        for (size_t i = 0; i < txn->n_failure && err == 0; i++)
            err = check_op(txn->failure[i], budget - most);
        return err;
    }
    /* etcd returns this error for an operation without a request. */
    default:
        return ERR_KEY_NOT_FOUND;
    }
}

/* ---- keys that are written twice ---- */

struct put_key {
    struct bytes key;
};

struct interval {
    struct bytes from;
    struct bytes to;
};

/* The put keys and deleted intervals of one branch, including its nested
 * transactions. */
struct writes {
    struct arena *arena;
    struct put_key *puts;
    size_t n_puts;
    size_t cap_puts;
    struct interval *deletes;
    size_t n_deletes;
    size_t cap_deletes;
};

static void *grow_writes(struct arena *arena, void *old, size_t *cap,
                         size_t item)
{
    size_t bigger = *cap ? *cap * 2 : 16;
    void *fresh = arena_alloc(arena, bigger * item);

    if (*cap)
        memcpy(fresh, old, *cap * item);
    *cap = bigger;
    return fresh;
}

static void add_put(struct writes *w, struct bytes key)
{
    if (w->n_puts == w->cap_puts)
        w->puts =
            grow_writes(w->arena, w->puts, &w->cap_puts, sizeof(*w->puts));
    w->puts[w->n_puts++].key = key;
}

static void add_delete(struct writes *w, struct interval interval)
{
    if (w->n_deletes == w->cap_deletes)
        w->deletes = grow_writes(w->arena, w->deletes, &w->cap_deletes,
                                 sizeof(*w->deletes));
    w->deletes[w->n_deletes++] = interval;
}

static struct interval interval_of(const Etcdserverpb__DeleteRangeRequest *req)
{
    return (struct interval){codec_bytes(req->key),
                             codec_bytes(req->range_end)};
}

/* As in etcd, an end of "\0" is compared literally, so a delete up to the end
 * of the key space conflicts with no put. */
static bool interval_has(const struct interval *interval, struct bytes key)
{
    int c = bytes_cmp(key, interval->from);

    if (interval->to.len == 0)
        return c == 0;
    return c >= 0 && bytes_cmp(key, interval->to) < 0;
}

static int compare_put(const void *a, const void *b)
{
    return bytes_cmp(((const struct put_key *)a)->key,
                     ((const struct put_key *)b)->key);
}

static const struct put_key *find_put(const struct writes *w, struct bytes key)
{
    struct put_key probe = {key};

    return w->n_puts == 0 ? NULL
                          : bsearch(&probe, w->puts, w->n_puts,
                                    sizeof(*w->puts), compare_put);
}

/* Returns the index of the first put whose key is not less than `key`. */
static size_t lower_bound(const struct writes *w, struct bytes key)
{
    size_t from = 0;
    size_t to = w->n_puts;

    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (bytes_cmp(w->puts[middle].key, key) < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

/* Returns whether a delete of `b` covers a put of `a`. The puts are sorted, so
 * it suffices to test the first put at or after each delete's start. */
static bool puts_hit_deletes(const struct writes *a, const struct writes *b)
{
    for (size_t i = 0; i < b->n_deletes; i++) {
        size_t at = lower_bound(a, b->deletes[i].from);
        if (at < a->n_puts && interval_has(&b->deletes[i], a->puts[at].key))
            return true;
    }
    return false;
}

static int collect_writes(Etcdserverpb__RequestOp **ops, size_t n,
                          struct writes *out);

/* Collects the writes of both branches of a nested transaction. Only one branch
 * runs, so both may put the same key. */
static int collect_child(const Etcdserverpb__TxnRequest *txn,
                         struct writes *out)
{
    struct writes other = {.arena = out->arena};
    int err = collect_writes(txn->success, txn->n_success, out);

    if (err < 0)
        return err;
    err = collect_writes(txn->failure, txn->n_failure, &other);
    if (err < 0)
        return err;
    for (size_t i = 0; i < other.n_puts; i++)
        if (find_put(out, other.puts[i].key) == NULL)
            add_put(out, other.puts[i].key);
    for (size_t i = 0; i < other.n_deletes; i++)
        add_delete(out, other.deletes[i]);
    if (out->n_puts > 0)
        qsort(out->puts, out->n_puts, sizeof(*out->puts), compare_put);
    return 0;
}

/* Checks the puts of `child` against the writes in `all`, and then adds its
 * writes to `all`. `child` is a nested transaction, or the branch's own
 * puts. */
static int merge_child(struct writes *all, const struct writes *child)
{
    for (size_t i = 0; i < child->n_puts; i++)
        if (find_put(all, child->puts[i].key) != NULL)
            return ERR_DUPLICATE_KEY;
    /* Only the child's puts are checked. Its deletes may cover a put of an
     * earlier child. */
    if (puts_hit_deletes(child, all))
        return ERR_DUPLICATE_KEY;
    for (size_t i = 0; i < child->n_puts; i++)
        add_put(all, child->puts[i].key);
    for (size_t i = 0; i < child->n_deletes; i++)
        add_delete(all, child->deletes[i]);
    /* Sorting again for each child is cheap, because the number of operations
     * is limited. */
    if (child->n_puts > 0)
        qsort(all->puts, all->n_puts, sizeof(*all->puts), compare_put);
    return 0;
}

static int collect_children(Etcdserverpb__RequestOp **ops, size_t n,
                            struct writes *all)
{
    for (size_t i = 0; i < n; i++) {
        struct writes child = {.arena = all->arena};
        int err;

        if (ops[i]->request_case !=
            ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            continue;
        err = collect_child(ops[i]->request_txn, &child);
        if (err == 0)
            err = merge_child(all, &child);
        if (err < 0)
            return err;
    }
    return 0;
}

/* Collects all writes of one branch, including nested transactions, with the
 * puts sorted by key. The order decides what counts as a duplicate, and follows
 * etcd's checkIntervals: the branch's deletes, its children's writes, then its
 * own puts. */
static int collect_writes(Etcdserverpb__RequestOp **ops, size_t n,
                          struct writes *out)
{
    struct writes own = {.arena = out->arena};
    int err;

    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case ==
            ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            add_delete(out, interval_of(ops[i]->request_delete_range));
    err = collect_children(ops, n, out);
    if (err < 0)
        return err;
    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case ==
            ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            add_put(&own, codec_bytes(ops[i]->request_put->key));
    if (own.n_puts == 0)
        return 0;
    qsort(own.puts, own.n_puts, sizeof(*own.puts), compare_put);
    /* Duplicate keys are adjacent after sorting. */
    for (size_t i = 1; i < own.n_puts; i++)
        if (bytes_cmp(own.puts[i - 1].key, own.puts[i].key) == 0)
            return ERR_DUPLICATE_KEY;
    return merge_child(out, &own);
}

int request_check_txn(const Etcdserverpb__TxnRequest *req, uint32_t max_ops,
                      struct arena *arena)
{
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    struct writes success = {.arena = arena};
    struct writes failure = {.arena = arena};
    int err;

    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    op.request_txn = (Etcdserverpb__TxnRequest *)req;
    /* Check the number of operations first, because it bounds the work of the
     * other checks. */
    err = check_op(&op, max_ops);
    if (err == 0)
        err = collect_writes(req->success, req->n_success, &success);
    if (err == 0)
        err = collect_writes(req->failure, req->n_failure, &failure);
    if (err == 0 && request_txn_keeps_deleted_key(req))
        err = ERR_DUPLICATE_KEY;
    return err;
}

/* ---- classification and quota cost ---- */

static bool all_ranges(Etcdserverpb__RequestOp **ops, size_t n,
                       bool serializable)
{
    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case !=
                ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE ||
            (serializable && !ops[i]->request_range->serializable))
            return false;
    return true;
}

/* A compare never writes, so only the two branches are examined. */
bool request_txn_is_readonly(const Etcdserverpb__TxnRequest *req)
{
    return all_ranges(req->success, req->n_success, false) &&
           all_ranges(req->failure, req->n_failure, false);
}

bool request_txn_is_serializable(const Etcdserverpb__TxnRequest *req)
{
    return all_ranges(req->success, req->n_success, true) &&
           all_ranges(req->failure, req->n_failure, true);
}

/* The cost of a put in addition to its key and value (source: etcd's
 * kvOverhead). */
#define PUT_OVERHEAD 256

uint64_t request_put_cost(const Etcdserverpb__PutRequest *req)
{
    return PUT_OVERHEAD + req->key.len + req->value.len;
}

/* Deletes cost nothing, so that they can free space in a full store. */
static uint64_t ops_cost(Etcdserverpb__RequestOp **ops, size_t n)
{
    uint64_t cost = 0;

    for (size_t i = 0; i < n; i++) {
        if (ops[i]->request_case ==
            ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            cost += request_put_cost(ops[i]->request_put);
        else if (ops[i]->request_case ==
                 ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            cost += request_txn_cost(ops[i]->request_txn);
    }
    return cost;
}

uint64_t request_txn_cost(const Etcdserverpb__TxnRequest *req)
{
    uint64_t success = ops_cost(req->success, req->n_success);
    uint64_t failure = ops_cost(req->failure, req->n_failure);

    /* The branch is not known until the entry is applied, so charge the more
     * expensive one. */
    return success > failure ? success : failure;
}
