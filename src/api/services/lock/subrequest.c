/* Proposes the writes that the Lock and Election services make on behalf of
 * their callers (sub-requests), and responds to the calls. */
#include "subrequest.h"

#include "chorad/base/clock.h"
#include "chorad/base/pb.h"
#include "chorad/codec.h"
#include "chorad/connection.h"

/* The TTL of the lease that is granted for a call that specifies none (source:
 * etcd's defaultSessionTTL). The server does not renew that lease. */
#define SESSION_TTL_S 60

enum { RESPONSE_HEADER = 1 };

/* Takes the response body out first, because `then` may start the next request
 * in the same struct. */
static void subrequest_back(struct call_proposal *proposal)
{
    struct subrequest *request =
        container_of(proposal, struct subrequest, proposal);
    struct buf body = proposal->request.body;

    request->then(request, proposal->request.err,
                  bytes_of(body.data, body.len));
    buf_close(&body);
}

static void init_request(struct subrequest *request, struct rpc_call *call,
                         void (*then)(struct subrequest *, int, struct bytes))
{
    request->proposal.call = call;
    request->then = then;
    request->client = call_client(call);
}

static void refuse_request(struct subrequest *request, int err)
{
    request->then(request, err, bytes_of(NULL, 0));
}

static void propose_if_room(void *arg, int err)
{
    struct subrequest *request = arg;

    if (err < 0)
        refuse_request(request, err);
    else
        call_proposal_start(&request->proposal, request->kind, request->payload,
                            request->client);
}

/* Checks that `cost` more bytes fit in the quota, as for a client's own
 * request. A cost of 0 always fits. */
static void propose_request(struct subrequest *request, enum service_type type,
                            enum request_kind kind,
                            const ProtobufCMessage *message, uint64_t cost)
{
    struct call_proposal *proposal = &request->proposal;
    uint8_t *out = arena_alloc(&proposal->call->arena,
                               protobuf_c_message_get_packed_size(message));

    proposal->type = type;
    /* Time the sub-request separately, because its call may have waited a long
     * time for the lock. */
    proposal->start_ns = clock_mono_ns();
    proposal->done = subrequest_back;
    request->kind = kind;
    request->payload = bytes_of(out, protobuf_c_message_pack(message, out));
    if (call_has_room(proposal->call, cost))
        propose_if_room(request, 0);
    else
        call_ask_room(proposal->call, cost, propose_if_room, request);
}

static void propose_txn(struct subrequest *request,
                        const Etcdserverpb__TxnRequest *txn)
{
    struct rpc_call *call = request->proposal.call;
    int err = request_check_txn(txn, services_of(call)->config.max_txn_ops,
                                &call->arena);

    if (err == 0)
        err = call_admit_txn(call, txn);
    if (err < 0)
        refuse_request(request, err);
    else
        propose_request(request, SERVICE_TXN, REQUEST_TXN, &txn->base,
                        request_txn_cost(txn));
}

void subrequest_txn(struct subrequest *request, struct rpc_call *call,
                    const Etcdserverpb__TxnRequest *txn,
                    void (*then)(struct subrequest *, int, struct bytes))
{
    init_request(request, call, then);
    propose_txn(request, txn);
}

void subrequest_cleanup(struct subrequest *request, struct rpc_call *call,
                        const Etcdserverpb__TxnRequest *txn,
                        void (*then)(struct subrequest *, int, struct bytes))
{
    init_request(request, call, then);
    request->client = (struct node_client){0};
    propose_txn(request, txn);
}

/* Passes a quota cost of 0, so that keys can be deleted while the store exceeds
 * its quota. */
void subrequest_delete(struct subrequest *request, struct rpc_call *call,
                       struct bytes key,
                       void (*then)(struct subrequest *, int, struct bytes))
{
    Etcdserverpb__DeleteRangeRequest req =
        ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    int err;

    init_request(request, call, then);
    req.key = (ProtobufCBinaryData){key.len, (uint8_t *)(uintptr_t)key.data};
    err = request_check_delete(&req);
    if (err < 0)
        refuse_request(request, err);
    else
        propose_request(request, SERVICE_DELETE_RANGE, REQUEST_DELETE_RANGE,
                        &req.base, 0);
}

void subrequest_grant(struct subrequest *request, struct rpc_call *call,
                      int64_t *lease,
                      void (*then)(struct subrequest *, int, struct bytes))
{
    Etcdserverpb__LeaseGrantRequest req =
        ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    init_request(request, call, then);
    *lease = call_lease_id(call);
    req.id = *lease;
    req.ttl = SESSION_TTL_S;
    propose_request(request, SERVICE_LEASE_GRANT, REQUEST_LEASE_GRANT,
                    &req.base, REQUEST_LEASE_COST);
}

Etcdserverpb__ResponseHeader *subrequest_header(struct rpc_call *call,
                                                struct bytes response)
{
    struct pb_reader reader = {response.data, response.data + response.len};
    struct pb_field field;

    if (pb_next(&reader, &field) != 1 || field.number != RESPONSE_HEADER ||
        field.wire != PB_LEN)
        return NULL;
    return (Etcdserverpb__ResponseHeader *)(void *)codec_unpack(
        &etcdserverpb__response_header__descriptor, &call->arena, field.bytes);
}

void lock_reply(struct rpc_call *call, const ProtobufCMessage *message)
{
    struct buf *out = rpc_scratch(call->shard);

    codec_pack(out, message);
    (void)call_reply_scratch(call, out);
}

void lock_fail(struct rpc_call *call, int err)
{
    if (err == ERR_CANCELED || err == ERR_DEADLINE || err == ERR_STOPPED ||
        err == ERR_SPACE_LIMIT)
        call_fail(call, err);
    else
        rpc_fail_text(call, GRPC_UNKNOWN, err_text(err));
}

int lock_end_reason(const struct rpc_call *call)
{
    return clock_mono_ns() >= call->deadline_ns ? ERR_DEADLINE : ERR_CANCELED;
}
