/* Connects the admin client, makes its calls, and lists, adds and promotes members. */
#include "internal.h"

#include "rpc_auth.pb-c.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define ENDPOINTS_MAX 64
/* One endpoint may be a load balancer for this many members. */
#define BALANCED_MEMBERS_MAX 7

struct admin_connection {
    struct client *client;
    struct client_config config;
    const char *endpoints[ENDPOINTS_MAX];
};

struct admin *admin_new(const struct admin_config *config)
{
    struct admin *admin = mem_zalloc(sizeof(*admin));

    admin->config = *config;
    return admin;
}

int admin_connect(struct admin *admin, const char *endpoints,
                  struct errmsg *msg)
{
    struct admin_connection *next = arena_zalloc(&admin->arena, sizeof(*next));
    char *text = arena_strdup(&admin->arena, endpoints);
    /* With no_retry the client tries only one endpoint, but would still divide
     * a call's timeout among all of them. */
    size_t max = admin->config.client->no_retry ? 1 : ENDPOINTS_MAX;
    size_t count = 0;
    char *rest;
    int err;

    for (const char *url = strtok_r(text, ",", &rest);
         url != NULL && count < max; url = strtok_r(NULL, ",", &rest))
        next->endpoints[count++] = url;
    if (count == 0)
        return err_set(msg, ERR_NOTFOUND, "no voting member has a client URL");
    next->config = *admin->config.client;
    next->config.endpoints = next->endpoints;
    next->config.n_endpoints = count;
    err = client_open(&next->config, &next->client, msg);
    if (err < 0)
        return err;
    if (admin->connection != NULL)
        client_close(admin->connection->client);
    admin->connection = next;
    return 0;
}

/* The client prefers the first endpoint of a list, which here is the one at `first`. */
static int connect_configured_from(struct admin *admin, size_t first,
                                   struct errmsg *msg)
{
    const struct client_config *config = admin->config.client;
    struct buf list = {0};
    int err;

    for (size_t i = 0; i < config->n_endpoints; i++)
        buf_printf(&list, "%s,",
                   config->endpoints[(first + i) % config->n_endpoints]);
    buf_append(&list, "", 1);
    err = admin_connect(admin, (const char *)list.data, msg);
    buf_close(&list);
    return err;
}

int admin_connect_configured(struct admin *admin, struct errmsg *msg)
{
    return connect_configured_from(admin, 0, msg);
}

void admin_close(struct admin *admin)
{
    if (admin == NULL)
        return;
    if (admin->connection != NULL)
        client_close(admin->connection->client);
    if (admin->config.release != NULL)
        admin->config.release(admin->config.arg);
    arena_close(&admin->arena);
    free(admin);
}

int admin_call(struct admin *admin, const char *method,
               const ProtobufCMessage *request,
               const ProtobufCMessageDescriptor *type,
               ProtobufCMessage **response, struct errmsg *msg)
{
    char *path =
        mem_printf("%s%s", method[0] == '/' ? "" : "/etcdserverpb.", method);
    /* Without `type`, the response is decoded as an AuthEnableResponse. That
     * type has only the header with which every response starts. */
    const struct client_call call = {
        .method = path,
        .request = request,
        .response_type = type != NULL
                             ? type
                             : &etcdserverpb__auth_enable_response__descriptor,
        .timeout_ns = admin->config.timeout_ns,
        .arena = &admin->arena,
        .canceled = admin->config.canceled};
    ProtobufCMessage *ignored;
    int err = client_call(admin->connection->client, &call,
                          response != NULL ? response : &ignored, msg);

    free(path);
    return err;
}

int admin_call_batch(struct admin *admin, struct client_batch batch,
                     struct errmsg *msg)
{
    batch.call.timeout_ns = admin->config.timeout_ns;
    batch.call.arena = &admin->arena;
    batch.call.canceled = admin->config.canceled;
    return client_call_batch(admin->connection->client, &batch, msg);
}

/* Returns how many connections are tried for a method that some members lack. */
static size_t tries_for_recent(const struct admin *admin)
{
    return MAX(admin->config.client->n_endpoints, BALANCED_MEMBERS_MAX);
}

int admin_call_recent(struct admin *admin, const char *method,
                      const ProtobufCMessage *request,
                      const ProtobufCMessageDescriptor *type,
                      ProtobufCMessage **response, struct errmsg *msg)
{
    int err = admin_call(admin, method, request, type, response, msg);

    for (size_t i = 1; i < tries_for_recent(admin) && err == ERR_UNSUPPORTED;
         i++) {
        err = connect_configured_from(admin, i, msg);
        if (err == 0)
            err = admin_call(admin, method, request, type, response, msg);
    }
    return err;
}

int admin_call_recent_batch(struct admin *admin, struct client_batch batch,
                            struct errmsg *msg)
{
    int err = admin_call_batch(admin, batch, msg);

    for (size_t i = 1; i < tries_for_recent(admin) && err == ERR_UNSUPPORTED;
         i++) {
        err = connect_configured_from(admin, i, msg);
        if (err == 0)
            err = admin_call_batch(admin, batch, msg);
    }
    return err;
}

int admin_change(struct admin *admin, const char *method,
                 const ProtobufCMessage *request, int repeated_err,
                 struct errmsg *msg)
{
    int err = admin_call(admin, method, request, NULL, NULL, msg);

    if (err == 0 || err == repeated_err)
        return 0;
    return err_wrap(msg, err, "%s", method);
}

bool admin_is_proxy_list(const Etcdserverpb__MemberListResponse *list)
{
    return list->n_members == 0 || list->members[0]->id == 0;
}

int admin_members(struct admin *admin,
                  const Etcdserverpb__MemberListResponse **out,
                  struct errmsg *msg)
{
    Etcdserverpb__MemberListRequest request =
        ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    ProtobufCMessage *response = NULL;
    int err;

    request.linearizable = true;
    err = admin_call(admin, "Cluster/MemberList", &request.base,
                     &etcdserverpb__member_list_response__descriptor, &response,
                     msg);
    *out = (const Etcdserverpb__MemberListResponse *)response;
    if (err == 0)
        return 0;
    return err_wrap(
        msg, err, "cannot list the members at %s%s",
        admin->connection->endpoints[0],
        err == ERR_AUTH_FAILED || err == ERR_USER_EMPTY
            ? ""
            : "; it must be a running voter of a cluster that has a quorum");
}

int admin_add_learner(struct admin *admin, char *peer_url, struct errmsg *msg)
{
    Etcdserverpb__MemberAddRequest request =
        ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;

    request.peerurls = &peer_url;
    request.n_peerurls = 1;
    request.islearner = true;
    return admin_change(admin, "Cluster/MemberAdd", &request.base,
                        ERR_PEER_URL_EXISTS, msg);
}

int admin_promote(struct admin *admin, uint64_t id, struct errmsg *msg)
{
    Etcdserverpb__MemberPromoteRequest request =
        ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;

    request.id = id;
    return admin_change(admin, "Cluster/MemberPromote", &request.base,
                        ERR_NOT_LEARNER, msg);
}
