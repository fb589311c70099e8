/* Determines the permissions that a request needs. */
#include "chorad/request.h"

int request_permit_put(struct auth *auth, const struct lessor *lessor,
                       const struct auth_who *who,
                       const Etcdserverpb__PutRequest *req)
{
    struct bytes key = codec_bytes(req->key);
    struct bytes end = {NULL, 0};
    int err = auth_may_write(auth, who, key, end);

    /* Attaching a key to a lease needs write permission for all the lease's
     * keys, as revoking it does. */
    if (err == 0)
        err = request_permit_lease(auth, lessor, who, req->lease, true);
    if (err == 0 && req->prev_kv)
        err = auth_may_read(auth, who, key, end);
    return err;
}

int request_permit_delete(struct auth *auth, const struct auth_who *who,
                          const Etcdserverpb__DeleteRangeRequest *req)
{
    struct bytes key = codec_bytes(req->key);
    struct bytes end = codec_bytes(req->range_end);
    int err = auth_may_write(auth, who, key, end);

    /* With prev_kv, the response contains the deleted values. */
    if (err == 0 && req->prev_kv)
        err = auth_may_read(auth, who, key, end);
    return err;
}

static int permit_op(struct auth *auth, const struct lessor *lessor,
                     const struct auth_who *who,
                     const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return auth_may_read(auth, who, codec_bytes(op->request_range->key),
                             codec_bytes(op->request_range->range_end));
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return request_permit_put(auth, lessor, who, op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return request_permit_delete(auth, who, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return request_permit_txn(auth, lessor, who, op->request_txn);
    /* An operation without a request needs no permission. */
    default:
        return 0;
    }
}

int request_permit_txn(struct auth *auth, const struct lessor *lessor,
                       const struct auth_who *who,
                       const Etcdserverpb__TxnRequest *req)
{
    int err = 0;

    /* A compare reveals information about its keys, so it counts as a read.
     * Both branches are checked, because the compares have not been evaluated
     * yet. */
    for (size_t i = 0; i < req->n_compare && err == 0; i++)
        err = auth_may_read(auth, who, codec_bytes(req->compare[i]->key),
                            codec_bytes(req->compare[i]->range_end));
    for (size_t i = 0; i < req->n_success && err == 0; i++)
        err = permit_op(auth, lessor, who, req->success[i]);
    for (size_t i = 0; i < req->n_failure && err == 0; i++)
        err = permit_op(auth, lessor, who, req->failure[i]);
    return err;
}

struct key_permit {
    struct auth *auth;
    const struct auth_who *who;
    bool write;
};

static int permit_key(void *arg, struct bytes key)
{
    const struct key_permit *p = arg;
    struct bytes end = {NULL, 0};

    return p->write ? auth_may_write(p->auth, p->who, key, end)
                    : auth_may_read(p->auth, p->who, key, end);
}

int request_permit_lease(struct auth *auth, const struct lessor *lessor,
                         const struct auth_who *who, int64_t id, bool write)
{
    struct key_permit p = {auth, who, write};
    uint64_t rev = auth_revision(auth);
    int err;

    /* Inspecting a lease needs read permission for all its keys, and revoking
     * it needs write permission. Root needs no check. */
    if (id == 0 || lessor == NULL || auth_may_manage(auth, who) == 0)
        return 0;
    /* lessor_permit_keys skips keys that have already passed. Avoid it if
     * the user's auth revision is outdated, so that the check fails at the
     * first key. */
    if (write && who->rev >= rev)
        err =
            lessor_permit_keys(lessor, id, auth_name(who), rev, permit_key, &p);
    else
        err = lessor_each_key(lessor, id, permit_key, &p);
    return err == ERR_LEASE_NOT_FOUND ? 0 : err;
}

int request_permit(struct auth *auth, const struct lessor *lessor,
                   const struct auth_who *who, uint32_t kind, const void *req)
{
    const Etcdserverpb__LeaseRevokeRequest *revoke = req;

    switch (kind) {
    case REQUEST_PUT:
        return request_permit_put(auth, lessor, who, req);
    case REQUEST_DELETE_RANGE:
        return request_permit_delete(auth, who, req);
    case REQUEST_TXN:
        return request_permit_txn(auth, lessor, who, req);
    case REQUEST_LEASE_REVOKE:
        return request_permit_lease(auth, lessor, who, revoke->id, true);
    default:
        return 0;
    }
}
