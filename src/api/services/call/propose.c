/* Proposes a call's request to the Raft log.
 *
 *   shard: backlog, size, identity --> loop: proposed ... applied --post--> shard: done
 *
 * The shard first reads the input that has arrived behind the request. After a freeze,
 * that input may cancel the call, whose client has written a newer value elsewhere.
 *
 * Permissions are not checked here. The entry carries the caller's identity,
 * and every member makes the same decision when it applies the entry. */
#include "services/call.h"

#include "services/access.h"
#include "services/phases.h"
#include "services/recent_use.h"

#include "proposal_queue.h"

#include "chorad/base/clock.h"
#include <inttypes.h>

/* An upper bound on the bytes that request_wrap adds, excluding the user
 * name. */
#define WRAP_MAX ((size_t)60)

/* Computing the exact size consumes a request id, so it is done only for a
 * payload near the limit. */
bool call_exceeds_entry_size(const struct rpc_call *call,
                             const struct auth_who *who, enum request_kind kind,
                             size_t len)
{
    struct services *services = services_of(call);
    struct request_stamp stamp;

    if (len + WRAP_MAX + who->len <= services->config.max_request_bytes)
        return false;
    stamp = (struct request_stamp){node_next_id(services->node), auth_name(who),
                                   who->rev};
    return request_wrapped_size(&stamp, kind, len) >
           services->config.max_request_bytes;
}

/* An entry has the auth revision at which its caller was identified, and fails without effect
 * if any user or role changes before it is applied. Unless that has outdated the caller's JWT,
 * a new entry can succeed. */
static bool was_overtaken_by_auth_change(const struct call_proposal *p)
{
    const struct node_request *request = &p->request;
    struct auth_who who;

    return (request->err == ERR_AUTH_OLD_REVISION ||
            request->err == ERR_USER_EMPTY) &&
           call_identify(p->call, &who) == 0 && who.rev > request->auth_rev &&
           clock_mono_ns() - p->start_ns <
               node_timeout_ns(services_of(p->call)->node);
}

/* The audit log gets such a write from the main loop, which knows its keys. A write can create
 * a revision and still fail, if it exceeds the quota. audit_status.c records all other
 * outcomes. */
static bool has_written(const struct node_request *request)
{
    return request->revision != 0 ||
           (request->err == 0 && (request->kind == REQUEST_DELETE_RANGE ||
                                  request->kind == REQUEST_TXN ||
                                  request->kind == REQUEST_LEASE_GRANT ||
                                  request->kind == REQUEST_LEASE_REVOKE));
}

struct second_attempt {
    struct call_barrier barrier;
    struct call_proposal *proposal;
};

static void attempt_again(struct call_barrier *barrier, int err)
{
    struct call_proposal *p =
        container_of(barrier, struct second_attempt, barrier)->proposal;

    if (err < 0)
        call_proposal_refuse(p, err);
    else
        rpc_await_backlog(p->call, &p->backlog);
}

/* The client may have seen a state in which its request is valid. */
static void catch_up_and_repeat(struct call_proposal *p)
{
    struct second_attempt *attempt =
        arena_alloc(&p->call->arena, sizeof(*attempt));

    *attempt = (struct second_attempt){
        .barrier = {.call = p->call, .then = attempt_again}, .proposal = p};
    p->has_caught_up = true;
    call_barrier(&attempt->barrier);
}

static void proposal_back(struct loop_task *task)
{
    struct call_proposal *p = container_of(task, struct call_proposal, back);
    const struct node_request *request = &p->request;

    proposal_queue_done(p);
    if (was_overtaken_by_auth_change(p)) {
        buf_close(&p->request.body);
        rpc_await_backlog(p->call, &p->backlog);
        return;
    }
    if (request->refused_by_own_state && !p->has_caught_up) {
        catch_up_and_repeat(p);
        return;
    }
    p->call->is_audited = has_written(request);
    p->took_ns = clock_mono_ns() - p->start_ns;
    /* The latency histogram counts an applied request as a success, even if its
     * result is an error. */
    if (request->applied_ns != 0 || request->proposed_ns != 0)
        call_observe(p->call, p->type, request->applied_ns != 0, p->took_ns);
    p->done(p);
}

static void proposal_done(struct node_request *request)
{
    struct call_proposal *p =
        container_of(request, struct call_proposal, request);
    struct node *node = services_of(p->call)->node;

    if (node_has_audit_log(node) && has_written(request))
        node_audit_write(node, &p->caller, request);
    rpc_post(p->call->shard, &p->back);
}

void call_proposal_refuse(struct call_proposal *p, int err)
{
    p->call->is_audited = false;
    p->request = (struct node_request){.err = err};
    p->took_ns = clock_mono_ns() - p->start_ns;
    p->done(p);
}

static void check_and_queue(struct backlog_wait *wait)
{
    struct call_proposal *p = container_of(wait, struct call_proposal, backlog);
    struct services *services = services_of(p->call);
    struct auth_who who;
    int err = 0;

    /* `who` is not zeroed as a whole, because it includes a buffer for the
     * longest user name. */
    who.rev = 0;
    who.len = 0;
    if (call_auth_on(p->call))
        err = call_identify(p->call, &who);
    /* A revocation after this check outdates who.rev, so the entry fails in apply. A cleanup
     * has no client, and is proposed in any case. */
    if (err == 0 && who.rev != 0 && p->request.client.canceled != NULL &&
        !rpc_enforce_certificate(p->call))
        err = ERR_CANCELED;
    if (err < 0) {
        call_proposal_refuse(p, err);
        return;
    }
    if (call_exceeds_entry_size(p->call, &who, p->request.kind,
                                p->request.payload.len)) {
        call_observe(p->call, p->type, false, clock_mono_ns() - p->start_ns);
        call_proposal_refuse(p, ERR_REQUEST_TOO_LARGE);
        return;
    }
    if (node_has_audit_log(services->node)) {
        call_keep_user(p->call, &who);
        p->caller = (struct node_caller){p->call->user, rpc_peer(p->call),
                                         p->call->method->name};
    }
    p->request.revision = 0;
    p->request.refused_by_own_state = false;
    p->request.user = auth_name(&who);
    p->request.auth_rev = who.rev;
    proposal_queue_add(p);
}

static void start_proposal(struct call_proposal *p, enum request_kind kind,
                           struct bytes payload, struct node_client client,
                           struct query_remainder *rest)
{
    p->back.run = proposal_back;
    p->has_caught_up = false;
    p->request.kind = kind;
    p->request.payload = request_plain(kind, payload, &p->call->arena);
    p->request.done = proposal_done;
    p->request.client = client;
    p->request.rest = rest;
    p->backlog.then = check_and_queue;
    rpc_await_backlog(p->call, &p->backlog);
}

struct node_client call_client(const struct rpc_call *call)
{
    return (struct node_client){call->deadline_ns, rpc_cancel_flag(call)};
}

void call_proposal_start(struct call_proposal *p, enum request_kind kind,
                         struct bytes payload, struct node_client client)
{
    start_proposal(p, kind, payload, client, NULL);
}

void call_fail_for_etcd34(struct rpc_call *call, uint64_t member,
                          const char *lack)
{
    struct errmsg msg;

    (void)err_set(&msg, ERR_NOT_CAPABLE,
                  "%s: member %" PRIx64 " may run etcd 3.4, which %s; start "
                  "that member with chorad, or remove it with `etcdctl member "
                  "remove %" PRIx64 "`",
                  err_text(ERR_NOT_CAPABLE), member, lack, member);
    rpc_fail_text(call, GRPC_FAILED_PRECONDITION, msg.text);
}

static void respond_proposal(struct call_proposal *p)
{
    struct node_request *request = &p->request;
    struct rpc_call *call = p->call;
    size_t rest_len = request->rest != NULL ? request->rest->len : 0;

    call_record_write(call, request);
    if (request->kind == REQUEST_TXN && request->err == 0)
        recent_use_add_txn(call, request->revision != 0);
    if (rest_len > 0) {
        access_reply_remainder(call, NULL, &request->body, request->rest);
    } else if (request->err == 0) {
        rpc_reply(call, &request->body);
    } else if (request->err == ERR_NOT_CAPABLE &&
               request->kind == REQUEST_USER_CHANGE_PASSWORD) {
        call_fail_for_etcd34(call, request->etcd34_member,
                             "needs the new password in plaintext");
    } else {
        buf_close(&request->body);
        rpc_fail(call, request->err);
    }
}

/* A DeleteRange or Txn response can have any number of records. For those
 * kinds, allocates the state for encoding a long response in parts
 * (remainder.c). Returns NULL for other kinds. */
static struct query_remainder *remainder_for(struct rpc_call *call,
                                             enum request_kind kind)
{
    struct query_remainder *rest;

    if (kind != REQUEST_DELETE_RANGE && kind != REQUEST_TXN)
        return NULL;
    rest = arena_zalloc(&call->arena, sizeof(*rest));
    rest->max = service_limits()->whole_response_bytes;
    return rest;
}

void call_propose_password(struct rpc_call *call, enum service_type type,
                           enum request_kind kind, struct bytes payload,
                           struct bytes password)
{
    struct call_proposal *p = arena_alloc(&call->arena, sizeof(*p));

    p->call = call;
    p->type = type;
    p->start_ns = call->start_ns;
    p->done = respond_proposal;
    p->request.password = password;
    start_proposal(p, kind, payload, call_client(call),
                   remainder_for(call, kind));
}

void call_propose(struct rpc_call *call, enum service_type type,
                  enum request_kind kind, struct bytes payload)
{
    call_propose_password(call, type, kind, payload, (struct bytes){0});
}

int64_t call_lease_id(const struct rpc_call *call)
{
    int64_t id = 0;

    while (id == 0)
        id = (int64_t)(node_next_id(services_of(call)->node) & INT64_MAX);
    return id;
}
