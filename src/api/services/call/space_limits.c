/* Checks a call's puts against the limits of their prefixes (chorad/space.h). */
#include "services/access.h"

#include <stdlib.h>

static struct space_put space_put_of(const Etcdserverpb__PutRequest *req)
{
    return (struct space_put){codec_bytes(req->key), req->value.len,
                              req->ignore_value};
}

/* The outcome of checking a request's puts. */
struct limit_check {
    int err;
    struct space_refusal refusal;
    struct space_limit nearly_full; /* its prefix is empty if no folder is */
};

static bool has_nothing_to_report(const struct limit_check *check)
{
    return check->err == 0 && check->nearly_full.prefix.len == 0;
}

/* Permissions are normally checked when a write is applied. A caller without them must not
 * learn the limit, nor cause its alert, so they are checked before a report too. */
static int report_limit_check(struct rpc_call *call,
                              const struct limit_check *check, int access_err)
{
    struct space_limits *limits = services_of(call)->space_limits;
    char *text;

    if (check->err == 0) {
        if (access_err == 0)
            space_limits_track(limits, &check->nearly_full, 0);
        return 0;
    }
    if (access_err < 0)
        return access_err;
    text = space_limits_report(limits, &check->refusal);
    call->error_text = arena_strdup(&call->arena, text);
    free(text);
    return ERR_SPACE_LIMIT;
}

int call_admit_put(struct rpc_call *call, const Etcdserverpb__PutRequest *req)
{
    struct space_limits *limits = services_of(call)->space_limits;
    struct space_put put = space_put_of(req);
    struct limit_check check = {0};

    if (space_limits_exist(limits))
        check.err = space_limits_admit(limits, &put, 1, &check.refusal,
                                       &check.nearly_full);
    if (has_nothing_to_report(&check))
        return 0;
    return report_limit_check(call, &check, access_put(call, req));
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

static void check_branch(struct space_limits *limits,
                         Etcdserverpb__RequestOp **ops, size_t n,
                         struct limit_check *check)
{
    struct buf puts = {0};

    collect_puts(&puts, ops, n);
    check->err = space_limits_admit(limits, (void *)puts.data,
                                    puts.len / sizeof(struct space_put),
                                    &check->refusal, &check->nearly_full);
    buf_close(&puts);
}

/* The branch is not known until the entry is applied, so each must fit. */
int call_admit_txn(struct rpc_call *call, const Etcdserverpb__TxnRequest *req)
{
    struct space_limits *limits = services_of(call)->space_limits;
    struct limit_check check = {0};
    struct access access;

    if (!space_limits_exist(limits))
        return 0;
    check_branch(limits, req->success, req->n_success, &check);
    if (check.err == 0)
        check_branch(limits, req->failure, req->n_failure, &check);
    if (has_nothing_to_report(&check))
        return 0;
    return report_limit_check(call, &check, access_txn(call, req, &access));
}

void call_fail(struct rpc_call *call, int err)
{
    if (err == ERR_SPACE_LIMIT)
        rpc_fail_text(call, GRPC_RESOURCE_EXHAUSTED, call->error_text);
    else
        rpc_fail(call, err);
}
