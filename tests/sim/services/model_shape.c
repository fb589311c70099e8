/* Models the refusals that follow from a request alone. */
#include "model.h"

/* Returns the transaction's operations, success first. NULL after the last one, and for
 * other requests. */
static const Etcdserverpb__RequestOp *child(const Etcdserverpb__RequestOp *op,
                                            size_t i)
{
    const Etcdserverpb__TxnRequest *txn = op->request_txn;

    if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN ||
        i >= txn->n_success + txn->n_failure)
        return NULL;
    return i < txn->n_success ? txn->success[i]
                              : txn->failure[i - txn->n_success];
}

static bool is_put(const Etcdserverpb__RequestOp *op)
{
    return op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
}

bool model_puts(const Etcdserverpb__RequestOp *op)
{
    for (size_t i = 0; child(op, i) != NULL; i++)
        if (model_puts(child(op, i)))
            return true;
    return is_put(op);
}

/* A nested transaction gets what the longest list of its parent leaves. */
bool model_has_too_many_ops(const Etcdserverpb__RequestOp *op, int64_t max_ops)
{
    const Etcdserverpb__TxnRequest *txn = op->request_txn;
    size_t longest;

    if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
        return false;
    longest = txn->n_success > txn->n_failure ? txn->n_success : txn->n_failure;
    max_ops -= (int64_t)(longest > txn->n_compare ? longest : txn->n_compare);
    for (size_t i = 0; child(op, i) != NULL; i++)
        if (model_has_too_many_ops(child(op, i), max_ops))
            return true;
    return max_ops < 0;
}

static bool writes_key(const Etcdserverpb__RequestOp *op,
                       ProtobufCBinaryData key)
{
    for (size_t i = 0; child(op, i) != NULL; i++)
        if (writes_key(child(op, i), key))
            return true;
    if (op->request_case ==
        ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
        return message_in_range(key, op->request_delete_range->key,
                                op->request_delete_range->range_end);
    return is_put(op) && message_compare(op->request_put->key, key) == 0;
}

static bool puts_key_of(const Etcdserverpb__RequestOp *op,
                        const Etcdserverpb__RequestOp *other)
{
    for (size_t i = 0; child(op, i) != NULL; i++)
        if (puts_key_of(child(op, i), other))
            return true;
    return is_put(op) && writes_key(other, op->request_put->key);
}

bool model_writes_twice(const Etcdserverpb__RequestOp *op)
{
    for (size_t i = 0; child(op, i) != NULL; i++) {
        size_t n_success = op->request_txn->n_success;

        if (model_writes_twice(child(op, i)))
            return true;
        for (size_t j = 0; child(op, j) != NULL; j++)
            if (i != j && (i < n_success) == (j < n_success) &&
                puts_key_of(child(op, i), child(op, j)))
                return true;
    }
    return false;
}
