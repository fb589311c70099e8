/* Sends the Range and Txn requests of undo. */
#include "internal.h"

static int send_request(const struct undo_cluster *cluster,
                        struct client_call call, ProtobufCMessage **response,
                        struct errmsg *msg)
{
    call.timeout_ns = cluster->timeout_ns;
    return client_call(cluster->client, &call, response, msg);
}

static int check_header(const Etcdserverpb__ResponseHeader *header,
                        struct errmsg *msg)
{
    if (header == NULL)
        return err_set(msg, ERR_MALFORMED, "the response has no header");
    return 0;
}

int undo_send_range(const struct undo_cluster *cluster,
                    const Etcdserverpb__RangeRequest *request,
                    struct arena *arena, Etcdserverpb__RangeResponse **response,
                    struct errmsg *msg)
{
    const struct client_call call = {
        .method = "/etcdserverpb.KV/Range",
        .request = &request->base,
        .response_type = &etcdserverpb__range_response__descriptor,
        .arena = arena};
    ProtobufCMessage *message;
    int err = send_request(cluster, call, &message, msg);

    if (err < 0)
        return err;
    *response = (Etcdserverpb__RangeResponse *)message;
    return check_header((*response)->header, msg);
}

/* Reads the prefix itself as the key, so that the user needs no permission
 * outside the prefix. */
int undo_read_revision(const struct undo_cluster *cluster, int64_t *revision,
                       struct errmsg *msg)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response;
    struct arena arena = {0};
    int err;

    request.key = undo_binary(cluster->prefix.len > 0 ? cluster->prefix
                                                      : bytes_of("", 1));
    request.count_only = true;
    err = undo_send_range(cluster, &request, &arena, &response, msg);
    if (err == 0)
        *revision = response->header->revision;
    arena_close(&arena);
    return err;
}

static Etcdserverpb__Compare *new_guard(struct arena *arena,
                                        const struct undo_change *change)
{
    Etcdserverpb__Compare *guard = arena_alloc(arena, sizeof(*guard));

    etcdserverpb__compare__init(guard);
    guard->key = undo_binary(change->kv.key);
    guard->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    guard->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    guard->mod_revision = change->guard_revision;
    return guard;
}

static Etcdserverpb__RequestOp *new_write(struct arena *arena,
                                          const struct undo_change *change)
{
    Etcdserverpb__RequestOp *op = arena_alloc(arena, sizeof(*op));

    etcdserverpb__request_op__init(op);
    if (change->action == UNDO_DELETE) {
        op->request_case =
            ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        op->request_delete_range =
            arena_alloc(arena, sizeof(*op->request_delete_range));
        etcdserverpb__delete_range_request__init(op->request_delete_range);
        op->request_delete_range->key = undo_binary(change->kv.key);
        return op;
    }
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = arena_alloc(arena, sizeof(*op->request_put));
    etcdserverpb__put_request__init(op->request_put);
    op->request_put->key = undo_binary(change->kv.key);
    op->request_put->value = undo_binary(change->kv.value);
    op->request_put->lease = change->kv.lease;
    return op;
}

static int read_txn_response(const Etcdserverpb__TxnResponse *response,
                             int64_t *revision, struct errmsg *msg)
{
    int err = check_header(response->header, msg);

    if (err < 0)
        return err;
    *revision = response->header->revision;
    return response->succeeded ? 0 : ERR_AGAIN;
}

int undo_send_txn(const struct undo_cluster *cluster,
                  struct undo_change *const *changes, size_t count,
                  int64_t *revision, struct errmsg *msg)
{
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare *guards[UNDO_TXN_KEYS];
    Etcdserverpb__RequestOp *writes[UNDO_TXN_KEYS];
    struct arena arena = {0};
    const struct client_call call = {
        .method = "/etcdserverpb.KV/Txn",
        .request = &request.base,
        .response_type = &etcdserverpb__txn_response__descriptor,
        .arena = &arena};
    ProtobufCMessage *response;
    int err;

    for (size_t i = 0; i < count; i++) {
        guards[i] = new_guard(&arena, changes[i]);
        writes[i] = new_write(&arena, changes[i]);
    }
    request.compare = guards;
    request.n_compare = count;
    request.success = writes;
    request.n_success = count;
    err = send_request(cluster, call, &response, msg);
    if (err == 0)
        err = read_txn_response((Etcdserverpb__TxnResponse *)response, revision,
                                msg);
    arena_close(&arena);
    return err;
}
