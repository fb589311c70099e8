/* Serves the Auth service's reads. etcd makes them linearizable with a Raft entry, which costs
 * each member a WAL sync. A read barrier gives the same guarantee without one.
 *
 *   shard: identity, size --> barrier --> loop: identity, permission, read --> shard: response */
#include "internal.h"

#include "services/phases.h"

#include "chorad/base/clock.h"

struct auth_query {
    struct call_barrier barrier;
    enum service_type type;
    enum request_kind kind;
    struct bytes name;
};

/* Identifies the caller again, because its login may have ended during the barrier. No entry is
 * applied between that and the read. */
static int run_auth_query(struct loop_job *job)
{
    const struct auth_query *query = job->state;
    struct rpc_call *call = job->call;
    struct apply_header header = call_header(call);
    struct auth_who who;
    int err = call_identify(call, &who);
    uint64_t now_ns;

    apply_put_header(&job->body, &header);
    if (err == 0)
        err = apply_auth_query(services_of(call)->auth, &who, query->kind,
                               query->name, &job->body);
    now_ns = clock_mono_ns();
    call->phase_end_ns[PHASE_READ] = now_ns;
    /* As for an applied entry, the histogram counts an error as a success. */
    call_observe(call, query->type, true, now_ns - call->start_ns);
    return err;
}

static void auth_query_barrier_passed(struct call_barrier *barrier, int err)
{
    struct auth_query *query =
        container_of(barrier, struct auth_query, barrier);
    struct rpc_call *call = barrier->call;
    struct loop_job *job;

    call->phase_end_ns[PHASE_READ_BARRIER] = barrier->ended_ns;
    /* The barrier may have applied a revocation of the caller's certificate. */
    if (err == 0 && call_auth_on(call) && !rpc_enforce_certificate(call))
        err = ERR_CANCELED;
    if (err < 0) {
        call_observe(call, query->type, false,
                     clock_mono_ns() - call->start_ns);
        rpc_fail(call, err);
        return;
    }
    job = loop_job_new(call);
    job->state = query;
    job->run = run_auth_query;
    loop_job_start(job, false);
}

void auth_query_start(struct rpc_call *call, enum service_type type,
                      enum request_kind kind)
{
    struct auth_query *query;
    struct request_auth req;
    struct auth_who who;
    int err;

    if (!auth_request_read(call, kind, &req))
        return;
    /* As in etcd, these errors need no quorum. */
    err = call_identify(call, &who);
    if (err == 0 && call_exceeds_entry_size(
                        call, &who, kind,
                        request_plain(kind, call->request, &call->arena).len)) {
        call_observe(call, type, false, clock_mono_ns() - call->start_ns);
        err = ERR_REQUEST_TOO_LARGE;
    }
    if (err < 0) {
        rpc_fail(call, err);
        return;
    }
    query = arena_alloc(&call->arena, sizeof(*query));
    *query = (struct auth_query){
        .barrier = {.call = call, .then = auth_query_barrier_passed},
        .type = type,
        .kind = kind,
        .name = req.name};
    call_barrier(&query->barrier);
}
