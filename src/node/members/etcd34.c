/* Gives entries a form that etcd 3.4 applies as chorad does, while a member may still run that
 * version. A member that is down or has never started counts too, because it gets the entries
 * later. etcd 3.4 panics on a request type that it does not know, and again at every restart. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/pb.h"
#include "chorad/json.h"
#include "raft_internal.pb-c.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Members from etcd 3.5 on need no request to be rewritten or refused here. */
#define MINOR_CAPABLE 5

/* Fields of etcdserverpb.Request. */
enum { V2_ID = 1, V2_METHOD = 2, V2_PATH = 3, V2_VALUE = 4 };

/* Returns the minor version. It is 0 for a missing version, and for 3.0, which
 * is the version of a new cluster until all members have reported theirs. */
static int64_t minor_of(const char *version)
{
    struct cluster_semver v;

    return version != NULL && cluster_semver_read(version, &v) == 0 ? v.minor
                                                                    : 0;
}

/* Returns a member that may run etcd 3.4, or 0. The cluster version stands in for members that
 * have not been in contact. */
static uint64_t find_etcd34(const struct members *members)
{
    int64_t minor = cluster_minor_version(members->domain->cluster);
    bool is_old = minor > 0 && minor < MINOR_CAPABLE;

    return members_peer_with_minor(members, is_old ? 0 : 1, MINOR_CAPABLE);
}

bool members_versions_known(const struct members *members)
{
    return cluster_minor_version(members->domain->cluster) >= MINOR_CAPABLE ||
           members_peer_with_minor(members, 1, MINOR_CAPABLE) != 0 ||
           members_peer_with_minor(members, 0, 1) == 0;
}

static void replace_entry(struct node_request *request, struct shared *entry)
{
    shared_unref(request->entry);
    request->entry = entry;
}

/* ---- the v2 requests that etcd 3.4 uses instead ---- */

static void rewrite_as_v2_put(struct node_request *request, const char *path,
                              const char *value)
{
    struct shared *entry =
        shared_new(pb_u64_size(V2_ID, request->id) +
                   pb_bytes_size(V2_METHOD, bytes_of_string("PUT")) +
                   pb_bytes_size(V2_PATH, bytes_of_string(path)) +
                   pb_bytes_size(V2_VALUE, bytes_of_string(value)));
    uint8_t *at = pb_put_u64(entry->data, V2_ID, request->id);

    at = pb_put_bytes(at, V2_METHOD, bytes_of_string("PUT"));
    at = pb_put_bytes(at, V2_PATH, bytes_of_string(path));
    (void)pb_put_bytes(at, V2_VALUE, bytes_of_string(value));
    replace_entry(request, entry);
}

static void rewrite_attributes(const struct members *members,
                               struct node_request *request)
{
    char *path = mem_printf("/0/members/%" PRIx64 "/attributes",
                            members->domain->member_id);
    json_object *value = json_object_new_object();
    json_object *urls = json_object_new_array();

    for (const char *const *url = members->config->client_urls;
         url != NULL && *url != NULL; url++)
        json_object_array_add(urls, json_object_new_string(*url));
    json_object_object_add(value, "name",
                           json_object_new_string(members->config->name));
    json_object_object_add(value, "clientURLs", urls);
    rewrite_as_v2_put(
        request, path,
        json_object_to_json_string_ext(value, JSON_C_TO_STRING_PLAIN));
    json_object_put(value);
    free(path);
}

/* A version of 3.5 or later needs no rewriting, because it is proposed only
 * after all members have reported such a version. */
static void rewrite_version(struct node_request *request)
{
    Membershippb__ClusterVersionSetRequest *req =
        membershippb__cluster_version_set_request__unpack(
            NULL, request->payload.len, request->payload.data);

    CHECK(req != NULL);
    if (minor_of(req->ver) < MINOR_CAPABLE)
        rewrite_as_v2_put(request, "/0/version", req->ver);
    membershippb__cluster_version_set_request__free_unpacked(req, NULL);
}

/* ---- the Auth requests that have changed since etcd 3.4 ---- */

void members_read_proposer(const struct node_request *request,
                           struct auth_who *who)
{
    request_find_who(&(struct raft_entry){.data = request->entry->data,
                                          .len = request->entry->len},
                     who);
}

/* A request can be adapted more than once, so this starts from its payload and not its entry. */
static struct shared *wrap_again(const struct node_request *request,
                                 struct bytes payload)
{
    struct auth_who who;

    members_read_proposer(request, &who);
    return request_wrap(
        &(struct request_stamp){request->id, auth_name(&who), who.rev},
        request->kind, payload);
}

/* etcd 3.4 ignores the hash, and hashes the plaintext itself. Later releases and chorad prefer
 * the hash. */
static int add_plaintext_password(struct node_request *request)
{
    struct arena arena = {0};
    struct request_auth req;
    int err = request_read_auth(request->kind, request->payload, &req);

    if (err < 0 || req.no_password)
        return err;
    /* Without the plaintext, etcd 3.4 would accept an empty password for the user. */
    if (request->kind == REQUEST_USER_CHANGE_PASSWORD &&
        request->password.len == 0)
        return ERR_NOT_CAPABLE;
    log_warn("writing a password to the Raft log in plaintext, as etcd 3.4 "
             "does, because a member may run that version",
             LOG_BYTES("user-name", req.name.data, req.name.len),
             LOG_HEX("member-id", request->etcd34_member),
             LOG_STR("remedy", "start that member with chorad, or remove it"));
    req.password = request->password;
    replace_entry(
        request,
        wrap_again(request, request_write_auth(request->kind, &req, &arena)));
    arena_close(&arena);
    return 0;
}

/* ---- each proposal ---- */

static int adapt_to_etcd34(const struct members *members,
                           struct node_request *request)
{
    switch (request->kind) {
    case REQUEST_MEMBER_ATTR:
        rewrite_attributes(members, request);
        return 0;
    case REQUEST_CLUSTER_VERSION:
        rewrite_version(request);
        return 0;
    case REQUEST_USER_ADD:
    case REQUEST_USER_CHANGE_PASSWORD:
        return add_plaintext_password(request);
    case REQUEST_DOWNGRADE_INFO:
    case REQUEST_DOWNGRADE_TEST:
        return ERR_NOT_CAPABLE;
    default:
        return 0;
    }
}

int members_adapt_request(struct members *members, struct node_request *request)
{
    int err;

    if (request->conf_change)
        return 0;
    err = members_check_for_older_etcd(members, request);
    request->refused_by_own_state = err < 0;
    /* etcd 3.4 applies all kinds with lower numbers as they are, except AuthStatus, which is
     * never proposed. */
    if (err < 0 || request->kind < REQUEST_USER_ADD)
        return err;
    request->etcd34_member = find_etcd34(members);
    return request->etcd34_member != 0 ? adapt_to_etcd34(members, request) : 0;
}
