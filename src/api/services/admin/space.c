/* Implements chorad's own Space service; see proto/chorad_space.proto. */
#include "internal.h"

#include "chorad/base/key_prefix.h"
#include "chorad/codec.h"
#include "chorad_space.pb-c.h"

struct usage_call {
    struct rpc_call *call;
    struct access access;
    struct mvcc_range range;
    struct space_folders folders;
    size_t leases;
};

static ProtobufCBinaryData binary_of(struct bytes bytes)
{
    return (ProtobufCBinaryData){bytes.len, (uint8_t *)(uintptr_t)bytes.data};
}

static Chorad__Usage *usage_message(struct arena *arena,
                                    struct mvcc_usage usage)
{
    Chorad__Usage *out = arena_alloc(arena, sizeof(*out));

    chorad__usage__init(out);
    out->keys = usage.keys;
    out->live_bytes = usage.live_bytes;
    out->history_bytes = usage.history_bytes;
    return out;
}

static void add_usage_rows(Chorad__UsageResponse *out, struct arena *arena,
                           const struct space_folders *folders)
{
    out->rows = arena_alloc(arena, folders->n * sizeof(out->rows[0]));
    for (size_t i = 0; i < folders->n; i++) {
        const struct space_row *row = &folders->rows[i];
        Chorad__UsageRow *message = arena_alloc(arena, sizeof(*message));

        chorad__usage_row__init(message);
        message->prefix = (ProtobufCBinaryData){row->name.len, row->name.data};
        message->usage = usage_message(arena, row->usage);
        out->rows[out->n_rows++] = message;
    }
    out->smaller = usage_message(arena, folders->smaller);
    out->smaller_rows = folders->smaller_rows;
}

static void add_limit_messages(Chorad__UsageResponse *out, struct arena *arena,
                               const struct space_limit_list *list)
{
    out->limits = arena_alloc(arena, list->n * sizeof(out->limits[0]));
    for (size_t i = 0; i < list->n; i++) {
        const struct space_limit *limit = &list->limits[i];
        Chorad__SpaceLimit *message = arena_alloc(arena, sizeof(*message));

        chorad__space_limit__init(message);
        message->prefix = binary_of(limit->prefix);
        message->limit_bytes = limit->limit_bytes;
        message->used_bytes = limit->used_bytes;
        message->inherited = limit->inherited_len > 0;
        message->refusing = limit->is_refusing;
        message->refused_bytes = limit->refused_bytes;
        out->limits[out->n_limits++] = message;
    }
    out->folder_limits = arena_alloc(arena, list->n_folder_limits *
                                                sizeof(out->folder_limits[0]));
    for (size_t i = 0; i < list->n_folder_limits; i++) {
        const struct space_folder_limit *limit = &list->folder_limits[i];
        Chorad__FolderLimit *message = arena_alloc(arena, sizeof(*message));

        chorad__folder_limit__init(message);
        message->prefix = binary_of(limit->prefix);
        message->limit_bytes = limit->limit_bytes;
        message->full_folders = limit->full_folders;
        out->folder_limits[out->n_folder_limits++] = message;
    }
}

static void pack_usage(struct usage_call *usage, struct buf *body)
{
    struct services *services = services_of(usage->call);
    struct arena *arena = &usage->call->arena;
    const struct space_remainder rest =
        space_remainder(services->mvcc, node_store(services->node),
                        &usage->folders, usage->leases);
    Chorad__UsageResponse out = CHORAD__USAGE_RESPONSE__INIT;
    struct space_limit_list limits;

    add_usage_rows(&out, arena, &usage->folders);
    out.outside = usage_message(arena, rest.outside);
    out.overhead_bytes = rest.overhead_bytes;
    out.leases = usage->leases;
    out.lease_bytes = rest.lease_bytes;
    out.db_size = rest.size.total;
    out.db_size_in_use = rest.size.in_use;
    out.quota_bytes = node_status(services->node).quota_bytes;
    space_limits_list(services->space_limits, usage->folders.prefix, SIZE_MAX,
                      &limits);
    add_limit_messages(&out, arena, &limits);
    codec_pack(body, &out.base);
    space_limit_list_close(&limits);
}

static int add_to_folders(void *arg, struct bytes key, struct mvcc_usage of_key)
{
    struct usage_call *usage = arg;

    space_folders_add(&usage->folders, key, of_key);
    return rpc_cancelled(usage->call) ? ERR_DEADLINE : 0;
}

static int scan_folders(struct usage_call *usage)
{
    struct space_folders *folders = &usage->folders;
    struct mvcc_reader *reader;
    int err;

    if (folders->rows_max == 0) {
        folders->total = folders->smaller = mvcc_usage(
            services_of(usage->call)->mvcc, usage->range.key, usage->range.end);
        return 0;
    }
    err = access_open_reader(&usage->access, &reader);
    if (err < 0)
        return err;
    err = mvcc_visit_usage(reader, &usage->range, add_to_folders, usage);
    mvcc_reader_close(reader);
    space_folders_end(folders);
    return err;
}

/* Runs on a worker, because it visits every key with the prefix. */
static int run_usage(struct loop_job *job)
{
    struct usage_call *usage = job->state;
    int err = scan_folders(usage);

    if (err == 0 && access_is_stale(&usage->access))
        err = access_range(usage->call, usage->range.key, usage->range.end,
                           &usage->access);
    if (err == 0)
        pack_usage(usage, &job->body);
    space_folders_close(&usage->folders);
    return err;
}

/* Runs after the read barrier, so that the permissions are current. Scans run one at a time,
 * and so leave the other workers to clients. */
static void queue_usage(struct loop_job *job)
{
    struct usage_call *usage = job->state;
    int err = access_range(job->call, usage->range.key, usage->range.end,
                           &usage->access);

    usage->leases = lessor_count(node_lessor(services_of(job->call)->node));
    if (err < 0)
        loop_job_resume(job, err);
    else
        loop_job_enter(job, &services_of(job->call)->admin->usage_calls, NULL);
}

static void open_usage(struct rpc_call *call)
{
    const Chorad__UsageRequest *req =
        call_unpack(call, &chorad__usage_request__descriptor);
    struct usage_call *usage;
    struct loop_job *job;
    struct bytes prefix;
    struct buf end = {0};

    if (req == NULL || !call_require_user(call))
        return;
    if (req->max_rows > SPACE_ROWS_MAX) {
        rpc_fail_text(call, GRPC_INVALID_ARGUMENT,
                      "chorad: max_rows must be at most 1,000");
        return;
    }
    prefix = codec_bytes(req->prefix);
    key_prefix_end(&end, prefix);
    usage = arena_alloc(&call->arena, sizeof(*usage));
    *usage = (struct usage_call){
        .call = call,
        /* As in etcd's clients, all keys begin at "\0". */
        .range = {.key = prefix.len > 0 ? prefix : bytes_of("", 1),
                  .end = bytes_of(arena_dup(&call->arena, end.data, end.len),
                                  end.len)},
        .folders = {.prefix = prefix,
                    .separator = codec_bytes(req->separator),
                    .rows_max = req->max_rows}};
    buf_close(&end);
    job = loop_job_new(call);
    job->state = usage;
    job->begin = queue_usage;
    job->worker = run_usage;
    loop_job_start(job, true);
}

static const struct rpc_method space_methods[] = {
    {.name = "Usage", .kind = RPC_UNARY, .open = open_usage},
};

const struct rpc_service service_space = {
    .name = "chorad.Space",
    .methods = space_methods,
    .n = sizeof(space_methods) / sizeof(space_methods[0]),
    .no_histograms = true,
};
