/* Implements chorad's own Clients service; see proto/chorad_clients.proto. A call counts the
 * leases on the main loop, and then the streams on each shard. */
#include "internal.h"

#include "access_notes.h"
#include "client_table.h"
#include "services/lease.h"
#include "services/watch.h"

#include "chorad/base/clock.h"
#include "chorad/codec.h"
#include "chorad/lease.h"

struct top_call {
    struct loop_job *job;
    struct rpc_stream_scan scan;
    struct loop_task resume;
    struct client_table table;
    Chorad__TopClientsResponse out;
};

static void count_stream(struct rpc_stream_scan *scan, struct rpc_call *stream)
{
    struct top_call *top = container_of(scan, struct top_call, scan);
    const struct connection *connection = rpc_connection(stream);

    if (connection == NULL)
        return;
    for (enum holder_kind kind = HOLDER_ADDRESS; kind <= HOLDER_USER; kind++) {
        struct bytes name =
            kind == HOLDER_USER && stream->service == &service_watch
                ? watch_user(stream)
                : connection_holder_name(connection, kind);
        uint64_t *counts;

        if (name.len == 0)
            continue;
        counts = client_table_counts(&top->table, kind, name);
        if (stream->service == &service_watch)
            counts[COUNT_WATCHERS] += watch_count_watchers(stream);
        counts[COUNT_KEEP_ALIVES] += stream->service == &service_lease;
    }
}

static void count_holder(void *table, enum holder_kind kind, struct bytes name,
                         size_t connections)
{
    client_table_counts(table, kind, name)[COUNT_CONNECTIONS] = connections;
}

static void count_recent_use(struct client_table *table, struct recent_use *use)
{
    for (enum recent_measure measure = 0; measure < RECENT_MEASURES;
         measure++) {
        struct top_report report = recent_use_report(use, measure);

        for (size_t i = 0; i < report.n; i++) {
            const struct top_name *name = &report.entries[i].name;

            client_table_counts(table, name->kind,
                                bytes_of(name->data, name->len))[measure] +=
                report.entries[i].amounts.of[TOP_BYTES];
        }
        top_report_close(&report);
    }
}

static void resume_top(struct loop_task *task)
{
    loop_job_resume(container_of(task, struct top_call, resume)->job, 0);
}

/* Runs on the last shard. */
static void pack_top(struct rpc_stream_scan *scan)
{
    struct top_call *top = container_of(scan, struct top_call, scan);
    const struct rpc_call *call = top->job->call;
    const struct connection_totals totals = shard_visit_holders(
        rpc_shard_thread(call->shard), count_holder, &top->table);

    count_recent_use(&top->table, services_of(call)->recent_use);
    top->out.connections = totals.open;
    top->out.connection_limit = totals.max;
    top->out.access =
        access_notes_collect(services_of(call)->auth, &top->table.arena);
    client_table_select(&top->table, &top->out);
    codec_pack(&top->job->body, &top->out.base);
    client_table_close(&top->table);
    node_run(services_of(call)->node, &top->resume);
}

static void begin_top(struct loop_job *job)
{
    struct top_call *top = job->state;
    const struct keyless_leases leases =
        lessor_count_keyless(node_lessor(services_of(job->call)->node));

    top->out.leases_without_keys = leases.all;
    top->out.long_leases_without_keys = leases.with_long_ttl;
    rpc_scan_streams(job->call, &top->scan);
}

/* Calls run one at a time, because each has a row for every address. */
static void queue_top(struct loop_job *job)
{
    loop_job_enter(job, &services_of(job->call)->admin->top_calls, begin_top);
}

static void open_top(struct rpc_call *call)
{
    struct top_call *top;

    if (call_unpack(call, &chorad__top_clients_request__descriptor) == NULL ||
        !call_require_root(call))
        return;
    top = arena_alloc(&call->arena, sizeof(*top));
    *top = (struct top_call){.job = loop_job_new(call),
                             .scan = {.visit = count_stream, .done = pack_top},
                             .resume.run = resume_top,
                             .table.seed = random_u64(),
                             .out = CHORAD__TOP_CLIENTS_RESPONSE__INIT};
    top->job->state = top;
    top->job->begin = queue_top;
    loop_job_start(top->job, false);
}

static const struct rpc_method clients_methods[] = {
    {.name = "Top", .kind = RPC_UNARY, .open = open_top},
};

const struct rpc_service service_clients = {
    .name = "chorad.Clients",
    .exempt = true,
    .methods = clients_methods,
    .n = sizeof(clients_methods) / sizeof(clients_methods[0]),
    .no_histograms = true,
};
