/* Sends the gRPC requests of "chorad doctor". */
#include "probe.h"

#include "chorad/admin.h"
#include "rpc_auth.pb-c.h"

#define HASH_ATTEMPTS 3

int probe_call(struct collector *c, struct probe *probe,
               struct client_call call, ProtobufCMessage **response)
{
    call.timeout_ns = c->connection->timeout_ns;
    call.arena = &c->arena;
    return client_call(probe->client, &call, response, &probe->msg);
}

int probe_status(struct collector *c, struct probe *probe)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct client_call call = {
        .method = "/etcdserverpb.Maintenance/Status",
        .request = &request.base,
        .response_type = &etcdserverpb__status_response__descriptor};
    ProtobufCMessage *response;
    int err = probe_call(c, probe, call, &response);

    if (err < 0)
        return err;
    if (((Etcdserverpb__StatusResponse *)response)->header == NULL)
        return err_set(&probe->msg, ERR_MALFORMED, "the status has no header");
    probe->status = (Etcdserverpb__StatusResponse *)response;
    return 0;
}

/* The proxy passes each request to another member, so its responses describe none. */
static int refuse_proxy(struct collector *c, struct probe *probe)
{
    const Etcdserverpb__MemberListResponse *list = NULL;

    if (probe_members(c, probe, &list) < 0 || !admin_is_proxy_list(list))
        return 0;
    probe->proxied = probe->status;
    probe->status = NULL;
    return err_set(&probe->msg, ERR_UNSUPPORTED,
                   "it is a gRPC proxy, which hides the members");
}

struct probe *probe_url(struct collector *c, const char *url)
{
    struct probe *probe = c->probes;

    for (; probe < c->probes + c->probe_count; probe++)
        if (strcmp(probe->url, url) == 0)
            return probe;
    if (c->probe_count == (size_t)PROBES_MAX)
        return NULL;
    c->probe_count++;
    probe->url = url;
    probe->config = c->connection->config;
    probe->config.endpoints = &probe->url;
    probe->config.n_endpoints = 1;
    probe->config.no_retry = true;
    probe->err = client_open(&probe->config, &probe->client, &probe->msg);
    if (probe->err == 0)
        probe->err = probe_status(c, probe);
    if (probe->err == 0)
        probe->err = refuse_proxy(c, probe);
    return probe;
}

static bool is_plain_url(const char *url)
{
    return strncmp(url, "http://", strlen("http://")) == 0;
}

struct probe *probe_client_url(struct collector *c, const char *url)
{
    bool needs_tls =
        c->connection->config.user != NULL && !is_plain_url(c->first->url);

    return needs_tls && is_plain_url(url) ? NULL : probe_url(c, url);
}

bool probe_is_from(const struct collector *c,
                   const Etcdserverpb__ResponseHeader *header, uint64_t id)
{
    return header != NULL && header->member_id == id &&
           header->cluster_id == c->first->status->header->cluster_id;
}

bool probe_reaches(const struct collector *c, const struct probe *probe,
                   uint64_t id)
{
    return probe->status != NULL && probe_is_from(c, probe->status->header, id);
}

struct doctor_text probe_failure(const struct probe *probe)
{
    struct errmsg why;

    (void)err_set(&why, ERR_IO, "%s: %s", probe->url,
                  probe->err < 0
                      ? probe->msg.text
                      : "another member responds there; after a restore, see "
                        "the server log for what to do");
    return doctor_text_of(why.text);
}

int probe_members(struct collector *c, struct probe *probe,
                  const Etcdserverpb__MemberListResponse **list)
{
    Etcdserverpb__MemberListRequest request =
        ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const struct client_call call = {
        .method = "/etcdserverpb.Cluster/MemberList",
        .request = &request.base,
        .response_type = &etcdserverpb__member_list_response__descriptor};
    ProtobufCMessage *response;
    int err = probe_call(c, probe, call, &response);

    if (err == 0)
        *list = (Etcdserverpb__MemberListResponse *)response;
    return err;
}

void probe_auth(struct collector *c, struct probe *probe)
{
    Etcdserverpb__AuthStatusRequest request =
        ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    const struct client_call call = {
        .method = "/etcdserverpb.Auth/AuthStatus",
        .request = &request.base,
        .response_type = &etcdserverpb__auth_status_response__descriptor};
    ProtobufCMessage *response;
    int err = probe_call(c, probe, call, &response);

    if (err == 0 && !((Etcdserverpb__AuthStatusResponse *)response)->enabled)
        c->cluster->auth = DOCTOR_AUTH_OFF;
    else if (err == 0 || err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY)
        c->cluster->auth = DOCTOR_AUTH_ON;
    else if (err == ERR_UNSUPPORTED)
        c->cluster->auth = DOCTOR_AUTH_UNSUPPORTED;
}

static int probe_host_roles(struct collector *c, struct probe *probe, size_t at)
{
    struct doctor_users *users = &c->cluster->users;
    Etcdserverpb__AuthUserGetRequest request =
        ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    const struct client_call call = {
        .method = "/etcdserverpb.Auth/UserGet",
        .request = &request.base,
        .response_type = &etcdserverpb__auth_user_get_response__descriptor};
    const Etcdserverpb__AuthUserGetResponse *user;
    ProtobufCMessage *response;
    int err;

    request.name = users->hosts[at].text;
    err = probe_call(c, probe, call, &response);
    if (err < 0)
        return err;
    user = (Etcdserverpb__AuthUserGetResponse *)response;
    for (size_t i = 0; i < user->n_roles; i++)
        if (strcmp(user->roles[i], "root") == 0)
            return 0;
    users->lacks_root[at] = true;
    return 0;
}

void probe_users(struct collector *c, struct probe *probe)
{
    Etcdserverpb__AuthUserListRequest request =
        ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    const struct client_call call = {
        .method = "/etcdserverpb.Auth/UserList",
        .request = &request.base,
        .response_type = &etcdserverpb__auth_user_list_response__descriptor};
    struct doctor_users *users = &c->cluster->users;
    const Etcdserverpb__AuthUserListResponse *list;
    ProtobufCMessage *response;
    int err;

    if (probe->status->leader == 0) {
        users->error = doctor_text_of("listing the users needs a leader");
        return;
    }
    err = probe_call(c, probe, call, &response);
    if (err < 0) {
        users->caller_refused =
            err == ERR_USER_NOT_FOUND || err == ERR_PERMISSION_DENIED;
        users->error =
            doctor_text_of(err == ERR_USER_EMPTY || users->caller_refused
                               ? "listing the users needs the root role"
                               : probe->msg.text);
        return;
    }
    list = (Etcdserverpb__AuthUserListResponse *)response;
    users->known = true;
    for (size_t i = 0; i < list->n_users; i++)
        doctor_add_user(users, list->users[i]);
    for (size_t i = 0; users->known && i < users->host_count; i++)
        if (probe_host_roles(c, probe, i) < 0) {
            users->known = false;
            users->error = doctor_text_of(probe->msg.text);
        }
}

/* etcd 3.4 refuses to hash the revision of its last compaction. After
 * ERR_COMPACTED, this therefore asks for the latest revision, and accepts the
 * hash if that is the wanted revision. */
static int read_hash(struct collector *c, struct probe *probe)
{
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    const struct client_call call = {
        .method = "/etcdserverpb.Maintenance/HashKV",
        .request = &request.base,
        .response_type = &etcdserverpb__hash_kvresponse__descriptor};
    const Etcdserverpb__HashKVResponse *hash;
    ProtobufCMessage *response;
    int err;

    request.revision = c->cluster->hash_revision;
    err = probe_call(c, probe, call, &response);
    if (err == ERR_COMPACTED) {
        request.revision = 0;
        err = probe_call(c, probe, call, &response);
    }
    if (err < 0)
        return err;
    hash = (Etcdserverpb__HashKVResponse *)response;
    if (request.revision == 0 &&
        (hash->header == NULL ||
         hash->header->revision != c->cluster->hash_revision))
        return err_set(
            &probe->msg, ERR_COMPACTED,
            "a compaction has overtaken HashKV; run the doctor again");
    probe->member->hash = hash->hash;
    probe->member->compact_revision = hash->compact_revision;
    return 0;
}

/* Returns false if a compaction came between the members' hashes. */
static bool read_hashes(struct collector *c)
{
    struct doctor_cluster *cluster = c->cluster;
    struct probe *end = c->probes + c->probe_count;
    const struct doctor_member *previous = NULL;
    bool comparable = true;

    cluster->hash_revision = INT64_MAX;
    for (struct probe *probe = c->probes; probe < end; probe++)
        if (probe->member != NULL && probe_status(c, probe) == 0 &&
            probe->status->header->revision < cluster->hash_revision)
            cluster->hash_revision = probe->status->header->revision;
    for (struct probe *probe = c->probes; probe < end; probe++) {
        struct doctor_member *member = probe->member;
        int err;

        if (member == NULL)
            continue;
        err = read_hash(c, probe);
        member->has_hash = err == 0;
        if (err < 0 && !member->learner)
            cluster->no_hashes =
                doctor_text_of(err == ERR_DEADLINE
                                   ? "HashKV timed out; raise --command-timeout"
                                   : probe->msg.text);
        comparable &= err != ERR_COMPACTED &&
                      (err < 0 || previous == NULL ||
                       previous->compact_revision == member->compact_revision);
        previous = err == 0 ? member : previous;
    }
    return comparable;
}

void probe_hashes(struct collector *c)
{
    for (int i = 0; i < HASH_ATTEMPTS; i++)
        if (read_hashes(c))
            break;
}
