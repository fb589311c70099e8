/* Checks a call's puts against the limits of their prefixes (chorad/space.h). */
#include "services/access.h"

#include <stdlib.h>

static struct space_put space_put_of(const Etcdserverpb__PutRequest *req)
{
    return (struct space_put){codec_bytes(req->key), req->value.len,
                              req->ignore_value};
}

static int report_refusal(struct rpc_call *call,
                          const struct space_refusal *refusal)
{
    char *text = space_limits_report(services_of(call)->space_limits, refusal);

    call->error_text = arena_strdup(&call->arena, text);
    free(text);
    return ERR_SPACE_LIMIT;
}

/* Permissions are normally checked when a write is applied. A caller without them must not
 * learn the limit, nor cause its alert, so they are checked before a refusal too. */
int call_admit_put(struct rpc_call *call, const Etcdserverpb__PutRequest *req)
{
    struct space_limits *limits = services_of(call)->space_limits;
    struct space_put put = space_put_of(req);
    struct space_refusal refusal;
    int err;

    if (!space_limits_exist(limits) ||
        space_limits_admit(limits, &put, 1, &refusal) == 0)
        return 0;
    err = access_put(call, req);
    return err < 0 ? err : report_refusal(call, &refusal);
}

/* Collects the puts of a branch, with both branches of its nested transactions. */
static void collect_puts(struct buf *puts, Etcdserverpb__RequestOp **ops,
                         size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Etcdserverpb__RequestOp *op = ops[i];

        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            struct space_put put = space_put_of(op->request_put);

            buf_append(puts, &put, sizeof(put));
        } else if (op->request_case ==
                   ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            collect_puts(puts, op->request_txn->success,
                         op->request_txn->n_success);
            collect_puts(puts, op->request_txn->failure,
                         op->request_txn->n_failure);
        }
    }
}

static int admit_branch(struct space_limits *limits,
                        Etcdserverpb__RequestOp **ops, size_t n,
                        struct space_refusal *refusal)
{
    struct buf puts = {0};
    int err;

    collect_puts(&puts, ops, n);
    err = space_limits_admit(limits, (void *)puts.data,
                             puts.len / sizeof(struct space_put), refusal);
    buf_close(&puts);
    return err;
}

/* The branch is not known until the entry is applied, so each must fit. */
int call_admit_txn(struct rpc_call *call, const Etcdserverpb__TxnRequest *req)
{
    struct space_limits *limits = services_of(call)->space_limits;
    struct space_refusal refusal;
    struct access access;
    int err;

    if (!space_limits_exist(limits) ||
        (admit_branch(limits, req->success, req->n_success, &refusal) == 0 &&
         admit_branch(limits, req->failure, req->n_failure, &refusal) == 0))
        return 0;
    err = access_txn(call, req, &access);
    return err < 0 ? err : report_refusal(call, &refusal);
}

void call_fail(struct rpc_call *call, int err)
{
    if (err == ERR_SPACE_LIMIT)
        rpc_fail_text(call, GRPC_RESOURCE_EXHAUSTED, call->error_text);
    else
        rpc_fail(call, err);
}
