/* Sends the read, register and watch requests to the discovery service. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"
#include "rpc_kv.pb-c.h"
#include "rpc_watch.pb-c.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The watch calls `idle` after this long without a response. */
#define IDLE_NS ((int64_t)(60 * NS_PER_S))

static ProtobufCBinaryData binary(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

/* ---- opening and closing ---- */

static int open_client(struct discovery_service *service, struct errmsg *msg)
{
    const struct config_discovery *d = &service->config->discovery;
    service->client_config = (struct client_config){
        .endpoints = (const char *const *)d->endpoints.items,
        .n_endpoints = d->endpoints.n,
        .cert_file = d->cert_file,
        .key_file = d->key_file,
        .ca_file = d->ca_file,
        .skip_verify = d->insecure_skip_verify,
        .tls = !d->insecure_transport,
        .user = d->user,
        .password = d->password,
        .connect_timeout_ns = d->dial_timeout_ns,
        .keepalive_time_ns = d->keepalive_time_ns,
        .keepalive_timeout_ns = d->keepalive_timeout_ns,
    };

    return client_open(&service->client_config, &service->client, msg);
}

int discovery_open(struct discovery_service *service,
                   const struct discovery *discovery, struct errmsg *msg)
{
    const struct config *config = discovery->config;
    const char *token = config->discovery.token;
    char *prefix = mem_printf("%s=", config->name);

    *service = (struct discovery_service){.config = config};
    service->size_key = mem_printf("/_etcd/registry/%s/_config/size", token);
    service->members_key = mem_printf("/_etcd/registry/%s/members", token);
    service->self.key =
        mem_printf("%s/%" PRIx64, service->members_key, discovery->self);
    service->self.info =
        urls_join(&config->initial_advertise_peer_urls, prefix);
    free(prefix);
    return open_client(service, msg);
}

void discovery_close(struct discovery_service *service)
{
    client_close(service->client);
    registry_close(&service->registry);
    free(service->size_key);
    free(service->members_key);
    free(service->self.key);
    free(service->self.info);
}

/* ---- requests ---- */

static int range(struct discovery_service *service,
                 const Etcdserverpb__RangeRequest *request, struct arena *arena,
                 const Etcdserverpb__RangeResponse **out, struct errmsg *msg)
{
    const struct client_call call = {
        .method = "/etcdserverpb.KV/Range",
        .request = &request->base,
        .response_type = &etcdserverpb__range_response__descriptor,
        .timeout_ns = service->config->discovery.request_timeout_ns,
        .arena = arena};
    ProtobufCMessage *response;
    int err = client_call(service->client, &call, &response, msg);

    if (err < 0)
        return err;
    *out = (const Etcdserverpb__RangeResponse *)response;
    return 0;
}

static int read_size(struct discovery_service *service, size_t *size,
                     struct errmsg *msg)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *response = NULL;
    struct arena arena = {0};
    int err;

    request.key = binary(service->size_key);
    err = range(service, &request, &arena, &response, msg);
    if (err < 0)
        log_warn("failed to get cluster size from discovery service",
                 LOG_STR("clusterSizeKey", service->size_key),
                 LOG_STR("error", msg->text), SERVICE_FIELDS(service));
    else if (response->n_kvs == 0)
        err = err_set(msg, ERR_NOTFOUND, "discovery: size key not found");
    else
        err =
            registry_read_size(codec_bytes(response->kvs[0]->value), size, msg);
    arena_close(&arena);
    return err;
}

static void add_member(struct discovery_service *service,
                       const Mvccpb__KeyValue *kv)
{
    const char *why = registry_add(&service->registry, codec_bytes(kv->key),
                                   codec_bytes(kv->value));

    if (why != NULL)
        log_warn(why, LOG_BYTES("memberKey", kv->key.data, kv->key.len),
                 LOG_BYTES("memberInfo", kv->value.data, kv->value.len),
                 SERVICE_FIELDS(service));
    else
        log_info("found peer from discovery service",
                 LOG_BYTES("memberKey", kv->key.data, kv->key.len),
                 LOG_BYTES("memberInfo", kv->value.data, kv->value.len),
                 SERVICE_FIELDS(service));
}

/* The end of the range of all keys with that prefix. */
static char *prefix_end(const char *prefix)
{
    char *end = mem_strdup(prefix);

    end[strlen(end) - 1]++;
    return end;
}

int discovery_read_members(struct discovery_service *service,
                           struct errmsg *msg)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *response = NULL;
    char *end = prefix_end(service->members_key);
    struct arena arena = {0};
    int err;

    request.key = binary(service->members_key);
    request.range_end = binary(end);
    /* The first members to register form the cluster, so all members must see
     * the same order. */
    request.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    err = range(service, &request, &arena, &response, msg);
    if (err < 0)
        log_warn("failed to get cluster members from discovery service",
                 LOG_STR("membersKeyPrefix", service->members_key),
                 LOG_STR("error", msg->text), SERVICE_FIELDS(service));
    for (size_t i = 0; err == 0 && i < response->n_kvs; i++)
        add_member(service, response->kvs[i]);
    if (err == 0 && response->header != NULL)
        service->revision = response->header->revision;
    arena_close(&arena);
    free(end);
    return err;
}

int discovery_read(struct discovery_service *service, struct errmsg *msg)
{
    size_t size = 0;
    int err = read_size(service, &size, msg);

    if (err < 0)
        return err;
    registry_close(&service->registry);
    service->registry.size = size;
    return discovery_read_members(service, msg);
}

int discovery_register(struct discovery_service *service, struct errmsg *msg)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    const struct registration *self = &service->self;
    struct arena arena = {0};
    const struct client_call call = {
        .method = "/etcdserverpb.KV/Put",
        .request = &request.base,
        .response_type = &etcdserverpb__put_response__descriptor,
        .timeout_ns = service->config->discovery.request_timeout_ns,
        .arena = &arena};
    ProtobufCMessage *response;
    int err;

    request.key = binary(self->key);
    request.value = binary(self->info);
    err = client_call(service->client, &call, &response, msg);
    arena_close(&arena);
    if (err < 0)
        log_warn("failed to register members itself to the discovery service",
                 LOG_STR("memberKey", self->key), LOG_STR("error", msg->text),
                 SERVICE_FIELDS(service));
    else
        log_info("register member itself successfully",
                 LOG_STR("memberKey", self->key),
                 LOG_STR("memberInfo", self->info), SERVICE_FIELDS(service));
    return err;
}

/* ---- the watch ---- */

static int take_events(struct discovery_service *service,
                       const Etcdserverpb__WatchResponse *response,
                       struct errmsg *msg)
{
    if (response->canceled)
        return err_set(msg, ERR_IO, "the watch has been canceled: %s",
                       response->compact_revision > 0
                           ? err_text(ERR_COMPACTED)
                           : response->cancel_reason);
    /* A delete event has no value, so add_member only logs a warning. The
     * member is still counted, because the others may not have seen the
     * deletion. */
    for (size_t i = 0; i < response->n_events; i++)
        if (response->events[i]->kv != NULL)
            add_member(service, response->events[i]->kv);
    return 0;
}

static int follow(struct discovery_service *service,
                  struct client_stream *stream, struct client_call *call,
                  void (*idle)(void *arg), void *arg, struct errmsg *msg)
{
    int err = 0;

    idle(arg);
    while (err == 0 && service->registry.n < service->registry.size) {
        ProtobufCMessage *response;

        err = client_stream_next(stream, call, &response, msg);
        if (err == ERR_AGAIN) {
            idle(arg);
            err = 0;
        } else if (err == 0) {
            err = take_events(
                service, (const Etcdserverpb__WatchResponse *)response, msg);
        }
        arena_reset(call->arena);
    }
    return err;
}

int discovery_watch(struct discovery_service *service, void (*idle)(void *arg),
                    void *arg, struct errmsg *msg)
{
    Etcdserverpb__WatchCreateRequest create =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    struct arena arena = {0};
    struct client_call call = {
        .method = "/etcdserverpb.Watch/Watch",
        .request = &request.base,
        .response_type = &etcdserverpb__watch_response__descriptor,
        .timeout_ns = service->config->discovery.request_timeout_ns,
        .arena = &arena};
    char *end = prefix_end(service->members_key);
    struct client_stream *stream;
    int err;

    create.key = binary(service->members_key);
    create.range_end = binary(end);
    create.start_revision = service->revision + 1;
    request.request_union_case =
        ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    err = client_stream_open(service->client, &call, &stream, msg);
    if (err == 0) {
        call.timeout_ns = IDLE_NS;
        err = follow(service, stream, &call, idle, arg, msg);
        client_stream_close(stream);
    }
    arena_close(&arena);
    free(end);
    return err;
}
