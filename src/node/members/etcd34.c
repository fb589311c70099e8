/* Keeps entries that etcd 3.4 cannot apply out of the Raft log while a member may
 * still run that version. etcd 3.4 panics on a request type that it does not know,
 * and again at every restart. */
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

enum peer_versions { PEERS_CAPABLE, PEERS_UNKNOWN, PEERS_OLD };

static enum peer_versions peer_versions(const struct members *members)
{
    enum peer_versions result = PEERS_CAPABLE;

    for (size_t i = 0;
         members->remote.peers != NULL && i < members->remote.peer_ids.count;
         i++) {
        unsigned minor = peers_minor_version(members->remote.peers,
                                             members->remote.peer_ids.ids[i]);

        if (minor == 0)
            result = PEERS_UNKNOWN;
        else if (minor < MINOR_CAPABLE)
            return PEERS_OLD;
    }
    return result;
}

/* The cluster version stands in for members that have not been in contact. */
static bool may_have_etcd34(const struct members *members)
{
    int64_t minor = cluster_minor_version(members->domain->cluster);
    enum peer_versions peers = peer_versions(members);

    return peers == PEERS_OLD ||
           (peers == PEERS_UNKNOWN && minor > 0 && minor < MINOR_CAPABLE);
}

bool members_versions_known(const struct members *members)
{
    return cluster_minor_version(members->domain->cluster) >= MINOR_CAPABLE ||
           peer_versions(members) != PEERS_UNKNOWN;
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
    shared_unref(request->entry);
    request->entry = entry;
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

/* ---- each proposal ---- */

static int refuse_for_etcd34(struct members *members, const char *request)
{
    if (!members->etcd34_logged)
        log_warn("refused a request that etcd 3.4 cannot apply; retry when all "
                 "members "
                 "are running chorad or etcd 3.5 or later",
                 LOG_STR("request", request));
    members->etcd34_logged = true;
    return ERR_NOT_CAPABLE;
}

int members_adapt_request(struct members *members, struct node_request *request)
{
    if (request->conf_change || request->kind < REQUEST_AUTH_STATUS ||
        !may_have_etcd34(members))
        return 0;
    switch (request->kind) {
    case REQUEST_MEMBER_ATTR:
        rewrite_attributes(members, request);
        return 0;
    case REQUEST_CLUSTER_VERSION:
        rewrite_version(request);
        return 0;
    /* etcd 3.4 ignores the hashed password, and would store an empty password. */
    case REQUEST_USER_ADD:
        return refuse_for_etcd34(members, "UserAdd");
    case REQUEST_USER_CHANGE_PASSWORD:
        return refuse_for_etcd34(members, "UserChangePassword");
    case REQUEST_AUTH_STATUS:
        return refuse_for_etcd34(members, "AuthStatus");
    case REQUEST_DOWNGRADE_INFO:
    case REQUEST_DOWNGRADE_TEST:
        return refuse_for_etcd34(members, "Downgrade");
    default:
        return 0;
    }
}
