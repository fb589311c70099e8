/* Finds a put that keeps the value or the lease of a key that its transaction has deleted before.
 *
 * etcd's check for duplicate keys misses this if the delete extends to the end of the key space.
 * Every etcd then crashes when it applies the entry, and again at each restart. An etcd that joins
 * or returns later applies it too, so no member may propose it, whatever its peers run now. */
#include "internal.h"

/* Each walk has a bound `gone`: the keys from there on may have been deleted. It is empty before
 * the first such delete, because no request has an empty key. */
static void lower_gone(struct bytes *gone, struct bytes from)
{
    if (from.len > 0 && (gone->len == 0 || bytes_cmp(from, *gone) < 0))
        *gone = from;
}

static bool keeps_gone_key(const Etcdserverpb__PutRequest *put,
                           struct bytes gone)
{
    return (put->ignore_value || put->ignore_lease) && gone.len > 0 &&
           bytes_cmp(codec_bytes(put->key), gone) >= 0;
}

static bool find_in_txn(const Etcdserverpb__TxnRequest *req,
                        struct bytes *gone);

static bool find_in_operation(const Etcdserverpb__RequestOp *op,
                              struct bytes *gone)
{
    const Etcdserverpb__DeleteRangeRequest *del = op->request_delete_range;

    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return keeps_gone_key(op->request_put, *gone);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        if (del->range_end.len == 1 && del->range_end.data[0] == 0)
            lower_gone(gone, codec_bytes(del->key));
        return false;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return find_in_txn(op->request_txn, gone);
    default:
        return false;
    }
}

/* Only one branch runs, so neither sees the other's deletes. Later operations see both. */
static bool find_in_txn(const Etcdserverpb__TxnRequest *req, struct bytes *gone)
{
    struct bytes after_failure = *gone;
    bool found = false;

    for (size_t i = 0; i < req->n_success && !found; i++)
        found = find_in_operation(req->success[i], gone);
    for (size_t i = 0; i < req->n_failure && !found; i++)
        found = find_in_operation(req->failure[i], &after_failure);
    lower_gone(gone, after_failure);
    return found;
}

bool request_txn_keeps_deleted_key(const Etcdserverpb__TxnRequest *req)
{
    struct bytes gone = {0};

    return find_in_txn(req, &gone);
}
