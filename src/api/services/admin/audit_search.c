/* Implements chorad's own Audit service; see proto/chorad_audit.proto.
 *
 *   loop: asks all members --> worker: searches the store, and merges
 *
 * There is no read barrier, because the log is needed most when the cluster is in trouble. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"

#define QUERY_BYTES_MAX ((size_t)64 << 10)

struct audit_call {
    struct node_audit_search search;
    Chorad__AuditQuery query; /* as the members get it */
    struct loop_job *job;
    struct access access;
    Chorad__AuditResponse out;
    struct bytes *results; /* of each member in `out` */
};

static void on_audit_member(struct node_audit_search *search, uint64_t id,
                            const char *error, struct bytes result)
{
    struct audit_call *call = container_of(search, struct audit_call, search);
    struct arena *arena = &call->job->call->arena;

    for (size_t i = 0; i < call->out.n_members; i++) {
        if (call->out.members[i]->id != id)
            continue;
        if (error != NULL)
            call->out.members[i]->error = audit_text(error);
        else if (result.len > 0)
            call->results[i] =
                bytes_of(arena_dup(arena, result.data, result.len), result.len);
    }
}

static void on_audit_searched(struct node_audit_search *search)
{
    loop_job_resume(container_of(search, struct audit_call, search)->job, 0);
}

static int64_t compacted_revision_of(const struct services *services)
{
    int64_t compacted = mvcc_compacted(services->mvcc);

    return compacted > 0 ? compacted : 0;
}

/* The store knows the changes of keys, but neither their users nor other requests. */
static void complete_audit_query(Chorad__AuditQuery *query,
                                 const struct services *services,
                                 int64_t revision)
{
    bool skips =
        query->may_skip_routine && query->key.len > 0 && query->user.len == 0;

    query->stored_after = skips ? compacted_revision_of(services) : 0;
    query->stored_until = skips ? revision : 0;
}

/* The store is searched only up to the revision of this moment. Later revisions might lack
 * their records just because the members have already responded. */
static void ask_audit_members(struct loop_job *job)
{
    struct audit_call *call = job->state;
    struct services *services = services_of(job->call);
    struct arena *arena = &job->call->arena;
    size_t n;
    const struct cluster_member *members =
        cluster_members(node_cluster(services->node), &n);

    call->out.revision = mvcc_revision(services->mvcc);
    complete_audit_query(&call->query, services, call->out.revision);
    call->out.members = (void *)arena_alloc(arena, (n + 1) * sizeof(void *));
    call->results = arena_zalloc(arena, (n + 1) * sizeof(*call->results));
    for (size_t i = 0; i < n; i++) {
        Chorad__AuditMember *member = arena_alloc(arena, sizeof(*member));

        chorad__audit_member__init(member);
        member->id = members[i].id;
        member->error = audit_text("its response is malformed");
        if (members[i].name != NULL)
            member->name =
                quote_escape_text(arena, bytes_of_string(members[i].name));
        call->out.members[call->out.n_members++] = member;
    }
    node_search_audit(services->node, &call->search);
}

static void unpack_audit_results(struct audit_call *call, struct arena *arena)
{
    for (size_t i = 0; i < call->out.n_members; i++) {
        Chorad__AuditMember *result =
            call->results[i].len > 0
                ? (void *)codec_unpack(&chorad__audit_member__descriptor, arena,
                                       call->results[i])
                : NULL;

        if (result == NULL)
            continue;
        result->id = call->out.members[i]->id;
        result->name = call->out.members[i]->name;
        call->out.members[i] = result;
    }
}

static int merge_audit_results(struct loop_job *job)
{
    static const Chorad__AuditMember nothing = CHORAD__AUDIT_MEMBER__INIT;
    struct audit_call *call = job->state;
    const Chorad__AuditQuery *query = call->search.query;
    const Chorad__AuditMember *stored = &nothing;
    struct arena *arena = &job->call->arena;
    struct mvcc_reader *reader;
    int err;

    /* The store does not know the users. */
    if (query->user.len == 0) {
        err = access_open_reader(&call->access, &reader);
        if (err < 0)
            return err;
        stored = audit_search_store(reader, query, call->out.revision, arena);
        mvcc_reader_close(reader);
    }
    call->out.compacted_revision =
        compacted_revision_of(services_of(job->call));
    unpack_audit_results(call, arena);
    audit_merge(query, stored, &call->out, arena);
    codec_pack(&job->body, &call->out.base);
    return 0;
}

/* The caller may have lost the root role during the search. */
static void reply_audit_search(struct loop_job *job)
{
    struct buf body = job->body;

    if (call_require_root(job->call))
        rpc_reply(job->call, &body);
    buf_close(&body);
}

/* The slots bound the memory and the requests to peers. There are several, because each search
 * waits for a member that hangs. */
static void queue_audit_search(struct loop_job *job)
{
    struct job_slot *slots = services_of(job->call)->admin->audit_calls;
    size_t i = 0;

    while (i + 1 < AUDIT_CALLS_MAX && slots[i].busy)
        i++;
    loop_job_enter(job, &slots[i], ask_audit_members);
}

static void open_audit_search(struct rpc_call *rpc)
{
    const Chorad__AuditQuery *query =
        call_unpack(rpc, &chorad__audit_query__descriptor);
    struct audit_call *call;
    struct access access;

    if (query == NULL || !access_all(rpc, &access))
        return;
    if (query->limit > AUDIT_LIMIT_MAX || rpc->request.len > QUERY_BYTES_MAX) {
        rpc_fail_text(rpc, GRPC_INVALID_ARGUMENT,
                      "chorad: the limit must be at most 1,000, and the query "
                      "at most 64 KiB; search for a longer key by a prefix");
        return;
    }
    call = arena_alloc(&rpc->arena, sizeof(*call));
    *call = (struct audit_call){.search = {.query = &call->query,
                                           .on_member = on_audit_member,
                                           .done = on_audit_searched},
                                .query = *query,
                                .job = loop_job_new(rpc),
                                .access = access,
                                .out = CHORAD__AUDIT_RESPONSE__INIT};
    if (query->now == 0)
        call->query.now = clock_wall_ns() / NS_PER_MS;
    call->job->state = call;
    call->job->begin = queue_audit_search;
    call->job->worker = merge_audit_results;
    call->job->reply = reply_audit_search;
    loop_job_start(call->job, false);
}

static const struct rpc_method audit_methods[] = {
    {.name = "Search", .kind = RPC_UNARY, .open = open_audit_search},
};

const struct rpc_service service_audit = {
    .name = "chorad.Audit",
    .exempt = true,
    .methods = audit_methods,
    .n = sizeof(audit_methods) / sizeof(audit_methods[0]),
    .no_histograms = true,
};
