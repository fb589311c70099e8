/* Implements the calls of simulated clients. The client changes the call's state and
 * posts it to the shard, which then brings the in-process call into that state. */
#include "api_call.h"

#include "changelog.h"
#include "checks/promises.h"
#include "chorad/base/budget.h"
#include "chorad/base/check.h"
#include "chorad/codec.h"
#include "chorad/connection.h"
#include "chorad/node.h"
#include "election.pb-c.h"
#include "health.pb-c.h"
#include "lock.pb-c.h"
#include "net/grpc/local.h"

#include <string.h>

#define ERRORS_MAX 256

static void enqueue(struct api_queue *queue, struct buf bytes)
{
    queue->items =
        mem_grow(queue->items, &queue->capacity, queue->n + 1, sizeof(bytes));
    queue->items[queue->n++] = bytes;
}

static void end_call(struct api_call *call, int err)
{
    if (call->ended)
        return;
    sim_say("%s at %u ends: %s", call->path, call->server->life->slot,
            err_text(err));
    sim_note((uint64_t)err);
    call->ended = true;
    call->err = err;
    list_remove(&call->link);
    task_wake(call, true);
}

/* ---- on the shard ------------------------------------------------------- */

static void note_revisions(struct api_call *call)
{
    struct mvcc *mvcc = node_mvcc(call->server->life->node);

    call->member_rev = mvcc_revision(mvcc);
    call->compacted_rev = mvcc_compacted(mvcc);
}

static void on_part(void *user, struct bytes part)
{
    struct api_call *call = user;

    if (strstr(call->path, ".Health/") == NULL)
        promises_served(call->server->life);
    sim_note(part.len);
    note_revisions(call);
    buf_append(&call->parts, part.data, part.len);
    call->paused = call->options.stall_ns > 0;
    if (call->paused)
        rpc_local_pause(call->local);
    task_wake(call, true);
}

static void on_message(void *user, struct bytes last_part)
{
    struct api_call *call = user;

    on_part(call, last_part);
    enqueue(&call->responses, call->parts);
    call->parts = (struct buf){0};
}

/* etcd's clients also recognize an error by its text. */
static int error_of(int code, const char *text)
{
    if (code == GRPC_OK)
        return 0;
    for (int err = -1; err > -ERRORS_MAX; err--)
        if (strcmp(text, err_text(err)) == 0)
            return err;
    if (code == GRPC_RESOURCE_EXHAUSTED)
        return ERR_REQUEST_TOO_LARGE;
    if (code == GRPC_NOT_FOUND)
        return ERR_NOTFOUND;
    return code == GRPC_UNAVAILABLE ? ERR_AGAIN : ERR_IO;
}

static void on_end(void *user, int code, const char *text)
{
    struct api_call *call = user;
    const struct life *life = call->server->life;
    int err = error_of(code, text);

    SIM_RULE((err != ERR_IO && err != ERR_CORRUPT && err != ERR_MALFORMED) ||
                 life->harmed || life->io_failed,
             "%s fails at %u: %s", call->path, life->slot, text);
    note_revisions(call);
    call->local = NULL;
    end_call(call, err);
}

/* Only a failed read of a response's next part gets here with ERR_COMPACTED. Such
 * responses begin with their header: a tag, a length of one byte, and the message. */
SIM_WRAP(void, local_fail, struct rpc_local *local, int err)
{
    struct api_call *call = local->user;

    if (err == ERR_COMPACTED) {
        const struct local_message *message = container_of(
            list_first(&local->messages), struct local_message, link);
        const Etcdserverpb__ResponseHeader *header;

        buf_append(&call->parts, message->body.data, message->body.len);
        header =
            message_unpack(&etcdserverpb__response_header__descriptor,
                           bytes_of(call->parts.data + 2, call->parts.data[1]));
        call->cut_rev = header->revision;
    }
    __real_local_fail(local, err);
}

/* Each call has its own account in the memory budget, as if it had its own connection. */
static void open_local(struct api_call *call)
{
    static const struct rpc_local_handler handler = {
        .on_message = on_message, .on_part = on_part, .on_end = on_end};
    const struct api_call_options *options = &call->options;
    struct rpc_metadata metadata = {
        .has_leader = options->needs_leader,
        .account = budget_account_new(shard_account(call->shard)->part),
    };

    if (options->is_go_client)
        metadata.api_version = bytes_of_string("3.7");
    if (options->token != NULL)
        metadata.token = bytes_of_string(options->token);
    if (options->deadline_ns > 0)
        metadata.deadline_ns = clock_mono_ns() + options->deadline_ns;
    note_revisions(call);
    call->opened_rev = call->member_rev;
    call->opened_compacted_rev = call->compacted_rev;
    call->opened_in_startup =
        node_startup_stage(call->server->life->node) != NODE_SERVING;
    call->local = rpc_local_open(call->server->rpc, call->shard, call->path,
                                 &metadata, &handler, call);
    CHECK(call->local != NULL);
    budget_account_unref(metadata.account);
}

static void update_local(struct loop_task *task)
{
    struct api_call *call = container_of(task, struct api_call, task);

    call->posted = false;
    if (call->local == NULL && call->server->state != SERVER_SERVING)
        end_call(call, ERR_CANCELED);
    if (call->ended) {
        if (call->local != NULL)
            rpc_local_cancel(call->local);
        call->local = NULL;
        return;
    }
    if (call->local == NULL)
        open_local(call);
    while (call->requests.taken < call->requests.n) {
        struct buf request = call->requests.items[call->requests.taken++];

        (void)rpc_local_send(call->local, bytes_of(request.data, request.len));
        buf_close(&request);
    }
    if (call->paused)
        rpc_local_pause(call->local);
    else
        rpc_local_resume(call->local);
}

/* ---- on the client's task ----------------------------------------------- */

static void post(struct api_call *call)
{
    if (call->posted || call->server->state >= SERVER_QUIET)
        return;
    call->posted = true;
    shard_post(call->shard, &call->task);
}

static void find_method(struct api_call *call, const char *name)
{
    static const ProtobufCServiceDescriptor *const services[] = {
        &etcdserverpb__kv__descriptor,
        &etcdserverpb__watch__descriptor,
        &etcdserverpb__lease__descriptor,
        &etcdserverpb__cluster__descriptor,
        &etcdserverpb__maintenance__descriptor,
        &etcdserverpb__auth__descriptor,
        &v3lockpb__lock__descriptor,
        &v3electionpb__election__descriptor,
        &grpc__health__v1__health__descriptor,
        NULL,
    };
    size_t len = strcspn(name, "/");
    const ProtobufCServiceDescriptor *const *at = services;

    while (*at != NULL && strncmp((*at)->short_name, name, len) != 0)
        at++;
    CHECK(*at != NULL);
    call->method =
        protobuf_c_service_descriptor_get_method_by_name(*at, name + len + 1);
    CHECK(call->method != NULL);
    call->path = mem_printf("/%s%s", (*at)->name, name + len);
}

struct api_call *api_call_open(struct server *server, const char *method,
                               struct api_call_options options)
{
    struct api_call *call = mem_zalloc(sizeof(*call));

    call->server = server;
    call->options = options;
    call->paused = options.stall_ns > 0;
    call->first_rev = changelog_revision();
    find_method(call, method);
    call->shard =
        shards_at(server->shards, (unsigned)sim_below(server_settings.shards));
    call->task.run = update_local;
    list_add(&server->calls, &call->link);
    post(call);
    return call;
}

static void stall(const struct api_call *call)
{
    if (call->options.stall_ns > 0)
        task_sleep(sim_below(call->options.stall_ns));
}

void api_call_send(struct api_call *call, void *request)
{
    struct buf bytes = {0};

    stall(call);
    ((ProtobufCMessage *)request)->descriptor = call->method->input;
    codec_pack(&bytes, request);
    enqueue(&call->requests, bytes);
    post(call);
}

void api_call_pause(struct api_call *call)
{
    call->paused = true;
    post(call);
}

void *api_call_receive(struct api_call *call, uint64_t timeout_ns)
{
    struct buf bytes;
    void *response;

    while (call->responses.taken == call->responses.n) {
        if (call->ended)
            return NULL;
        if (call->paused) {
            stall(call);
            call->paused = false;
            post(call);
        } else if (!task_wait(call, timeout_ns)) {
            return NULL;
        }
    }
    bytes = call->responses.items[call->responses.taken++];
    response =
        message_unpack(call->method->output, bytes_of(bytes.data, bytes.len));
    buf_close(&bytes);
    return response;
}

void api_call_cancel(struct api_call *call)
{
    end_call(call, ERR_CANCELED);
    if (call->local != NULL)
        post(call);
}

void api_call_cancel_all(struct server *server)
{
    LIST_FOR_EACH (link, &server->calls)
        api_call_cancel(container_of(link, struct api_call, link));
}
