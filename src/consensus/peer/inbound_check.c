/* Validates and routes the head of an inbound request. Where etcd makes the
 * same check, a refusal has etcd's HTTP status. */
#include "inbound.h"

#include "chorad/base/hex.h"
#include "chorad/base/log.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- the path ------------------------------------------------------------ */

/* Percent-decodes the path, without the query. %00 and invalid escapes are left
 * encoded, so they match no exact route. */
static void decode_path(struct inbound *inbound)
{
    const char *p = http1_target(&inbound->reader);
    char *out = (char *)buf_reserve(&inbound->path, strlen(p) + 1);
    size_t n = 0;

    for (; *p != '\0' && *p != '?'; p++) {
        int high = *p == '%' ? hex_digit_value(p[1]) : -1;
        int low = high >= 0 ? hex_digit_value(p[2]) : -1;
        if (low < 0 || (high == 0 && low == 0)) {
            out[n++] = *p;
            continue;
        }
        out[n++] = (char)(high * 16 + low);
        p += 2;
    }
    out[n] = '\0';
    inbound->path.len = n + 1;
}

static bool path_is(const struct inbound *inbound, const char *path)
{
    return strcmp((const char *)inbound->path.data, path) == 0;
}

/* Returns the rest of the path after `prefix`, or NULL if it does not start
 * with it. */
static const char *path_behind(const struct inbound *inbound,
                               const char *prefix)
{
    const char *path = (const char *)inbound->path.data;
    size_t len = strlen(prefix);

    return strncmp(path, prefix, len) == 0 ? path + len : NULL;
}

/* ---- log rate limit ------------------------------------------------------ */

#define COMPLAINTS_MAX 10
#define COMPLAINTS_MS 10000
#define OTHER_CLUSTER_EVERY_MS 60000

/* Without this limit, any client of the peer port could fill the disk with log
 * lines. */
bool inbound_may_complain(struct inbound *inbound)
{
    struct peers *peers = inbound->peers;
    uint64_t now = net_now_ms(&peers->net);

    if (peers->complaints == 0 || now - peers->complained_ms >= COMPLAINTS_MS) {
        if (peers->complaints > COMPLAINTS_MAX)
            log_warn("suppressed log lines about rejected peer requests",
                     LOG_U64("unlogged", peers->complaints - COMPLAINTS_MAX));
        peers->complained_ms = now;
        peers->complaints = 0;
    }
    return peers->complaints++ < COMPLAINTS_MAX;
}

/* ---- the sender ---------------------------------------------------------- */

void peers_warn_other_cluster(struct peers *peers)
{
    uint64_t now = net_now_ms(&peers->net);

    if (now < peers->other_cluster_due_ms)
        return;
    peers->other_cluster_due_ms = now + OTHER_CLUSTER_EVERY_MS;
    log_warn(
        "a peer belongs to another cluster, perhaps after a restore; the two "
        "never merge",
        LOG_STR("remedy",
                "find out which cluster has the data that you need, and stop "
                "the members of the other one. If the hosts are managed, run "
                "`chorad cluster restore --join HOST_TO_KEEP` on each stopped "
                "one, which moves its data aside"));
}

static bool check_sender(struct inbound *inbound)
{
    const struct peers *peers = inbound->peers;
    const struct http1_reader *r = &inbound->reader;
    int err = wire_check_sender(&peers->self, r);
    struct peer *peer;

    if (!wire_parse_id(http1_value(r, WIRE_FROM), &inbound->sender))
        inbound->sender = RAFT_NONE;
    peer = peers_find(peers, inbound->sender);
    if (err == 0 && peer != NULL)
        peer->minor_version = wire_minor_version(r);
    if (err == 0)
        return true;
    /* etcd members recognize these texts and log them. */
    inbound_refuse(inbound, 412,
                   err == ERR_UNSUPPORTED ? WIRE_INCOMPATIBLE
                                          : WIRE_CLUSTER_MISMATCH);
    if (err != ERR_UNSUPPORTED && inbound->sender != RAFT_NONE)
        peers_warn_other_cluster(inbound->peers);
    if (!inbound_may_complain(inbound))
        return false;
    log_warn(
        err == ERR_UNSUPPORTED ? "failed version compatibility check"
                               : "request cluster ID mismatch",
        LOG_HEX("local-member-id", peers->self.member_id),
        LOG_HEX("local-member-cluster-id", peers->self.cluster_id),
        LOG_STR("local-member-server-version", peers->self.version),
        LOG_STR("remote-peer-server-name", http1_value(r, WIRE_FROM)),
        LOG_STR("remote-peer-server-version", http1_value(r, WIRE_VERSION)),
        LOG_STR("remote-peer-server-minimum-cluster-version",
                http1_value(r, WIRE_MIN_VERSION)),
        LOG_STR("remote-peer-cluster-id", http1_value(r, WIRE_CLUSTER_ID)),
        LOG_STR("remote-peer-address", conn_remote(inbound->conn)));
    return false;
}

static bool check_identity(struct inbound *inbound)
{
    enum peers_verdict verdict =
        peers_admit(inbound->peers, inbound->sender, &inbound->reader);

    if (verdict == PEERS_RETRY)
        inbound_refuse(inbound, 503, WIRE_DEFERRED);
    else if (verdict != PEERS_ACCEPT)
        inbound_refuse(inbound, 412, WIRE_HISTORY_MISMATCH);
    return verdict == PEERS_ACCEPT;
}

bool inbound_check_process(struct inbound *inbound)
{
    enum peers_verdict verdict = peers_judge_process(
        inbound->peers, inbound->sender, &inbound->reader, false);

    if (verdict == PEERS_RETRY)
        inbound_refuse(inbound, 503, WIRE_UNDECIDED);
    if (verdict != PEERS_COPY)
        return verdict == PEERS_ACCEPT;
    if (inbound_may_complain(inbound))
        log_warn("rejected a copy of a member: " WIRE_COPY,
                 LOG_HEX("remote-peer-id", inbound->sender),
                 LOG_STR("remote-peer-address", conn_remote(inbound->conn)));
    inbound_refuse(inbound, 409, WIRE_COPY);
    return false;
}

static bool is_related(const struct inbound *inbound)
{
    const struct peers_config *config = &inbound->peers->config;

    return config->is_related != NULL &&
           config->is_related(config->arg,
                              http1_value(&inbound->reader, WIRE_IDENTITY));
}

static void refuse_removed(struct inbound *inbound, uint64_t from)
{
    if (inbound_may_complain(inbound))
        log_warn("rejected stream from remote peer because it was removed",
                 LOG_HEX("remote-peer-id-from", from));
    inbound_refuse(inbound, 410,
                   is_related(inbound) ? WIRE_REMOVED_VERIFIED : WIRE_REMOVED);
}

/* Refuses a request with a revoked certificate. A removed member's stream
 * request still gets 410, so that a member that was down during its removal
 * learns of it and exits. A stream request with another cluster id, as from a
 * member that a restore has replaced, still gets 412. */
static bool check_certificate(struct inbound *inbound)
{
    const struct peers_config *config = &inbound->peers->config;
    const char *name = conn_revoked_name(inbound->conn);
    bool is_stream = path_behind(inbound, "/raft/stream/") != NULL;
    uint64_t from;

    if (name == NULL)
        return true;
    if (is_stream && !check_sender(inbound))
        return false;
    if (is_stream &&
        wire_parse_id(http1_value(&inbound->reader, WIRE_FROM), &from) &&
        config->is_removed(config->arg, from)) {
        refuse_removed(inbound, from);
        return false;
    }
    if (inbound_may_complain(inbound))
        log_warn("rejected peer request because its certificate is revoked",
                 LOG_STR("common-name", name),
                 LOG_STR("remote-peer-address", conn_remote(inbound->conn)));
    inbound_refuse(inbound, 401, "the peer certificate is revoked");
    return false;
}

static bool check_method(struct inbound *inbound, const char *method)
{
    if (strcmp(http1_method(&inbound->reader), method) == 0)
        return true;
    inbound->allow = method;
    inbound_refuse(inbound, 405, "Method Not Allowed");
    return false;
}

/* ---- routing ------------------------------------------------------------- */

static void judge_post(struct inbound *inbound, enum inbound_purpose purpose)
{
    struct peers *peers = inbound->peers;
    struct peer *peer;

    inbound->purpose = purpose;
    if (!check_method(inbound, "POST") || !check_sender(inbound) ||
        !check_identity(inbound) || !inbound_check_process(inbound))
        return;
    /* The sender may be a new member whose addition has not been applied here
     * yet. Raft needs its URLs to respond to it. */
    peers_note_remote(peers, inbound->sender,
                      http1_value(&inbound->reader, WIRE_PEER_URLS));
    peer = peers_find_member(peers, inbound->sender);
    inbound->body_max = INBOUND_MESSAGE_MAX;
    inbound->bodies_max =
        peer != NULL ? INBOUND_BODIES_MAX : INBOUND_STRANGERS_MAX;
    /* The limit per member leaves capacity for the other members' requests. */
    if (peer != NULL && peer->requests >= peers->limits.requests_of_one_max) {
        inbound_refuse(inbound, 503,
                       "too many concurrent requests from this member");
        return;
    }
    if (peer != NULL) {
        peer->requests++;
        inbound->counted_as_member = true;
    }
    if (purpose == INBOUND_MESSAGE)
        return;
    /* Downloads are limited because each takes the disk space of a whole
     * database. */
    if (peers->download_count >= peers->limits.downloads_max) {
        inbound_refuse(inbound, 503, "too many snapshots are being received");
        return;
    }
    inbound->download = download_start(peers, inbound->sender,
                                       &inbound_download_events, inbound);
}

static void judge_stream(struct inbound *inbound)
{
    struct peers *peers = inbound->peers;
    const char *msgapp = path_behind(inbound, "/raft/stream/msgapp/");
    const char *message = path_behind(inbound, "/raft/stream/message/");
    uint64_t from;
    uint64_t to;
    struct peer *peer;

    inbound->purpose = INBOUND_STREAM;
    if (!check_method(inbound, "GET") || !check_sender(inbound))
        return;
    /* The connection becomes the stream, which would ignore a body. */
    if (http1_has_body(&inbound->reader)) {
        inbound_refuse(inbound, 400, "a stream request must not have a body");
        return;
    }
    if (msgapp == NULL && message == NULL) {
        inbound_refuse(inbound, 404, "invalid path");
        return;
    }
    if (!wire_parse_id(msgapp != NULL ? msgapp : message, &from)) {
        inbound_refuse(inbound, 404, "invalid from");
        return;
    }
    /* The path names the sender, as in etcd. The identity check precedes the
     * check for a removed member: a cluster that was founded again has the same
     * member ids, and a 410 would make one of its members exit. */
    inbound->sender = from;
    if (!check_identity(inbound))
        return;
    if (peers->config.is_removed(peers->config.arg, from)) {
        refuse_removed(inbound, from);
        return;
    }
    peer = peers_find_member(peers, from);
    if (peer == NULL) {
        /* The sender may be a new member whose addition has not been applied
         * here yet. */
        peers_note_remote(peers, from,
                          http1_value(&inbound->reader, WIRE_PEER_URLS));
        inbound_refuse(inbound, 404, "error sender not found");
        return;
    }
    if (!wire_parse_id(http1_value(&inbound->reader, WIRE_RAFT_TO), &to) ||
        to != peers->self.member_id) {
        inbound_refuse(inbound, 412, "to field mismatch");
        return;
    }
    if (!inbound_check_process(inbound))
        return;
    inbound->writer =
        &peer->writers[msgapp != NULL ? FRAME_MSGAPP : FRAME_MESSAGE];
}

/* Returns the route with this exact path, or else the longest matching prefix
 * that ends with '/', or NULL. */
static const struct peers_route *route_of(const struct inbound *inbound)
{
    const struct peers_route *best = NULL;
    size_t best_len = 0;

    for (const struct peers_route *r = inbound->peers->config.routes;
         r != NULL && r->path != NULL; r++) {
        size_t len = strlen(r->path);
        if (path_is(inbound, r->path))
            return r;
        /* The longest prefix wins, as in Go's ServeMux. */
        if (r->path[len - 1] == '/' && path_behind(inbound, r->path) != NULL &&
            len > best_len) {
            best = r;
            best_len = len;
        }
    }
    return best;
}

void inbound_judge(struct inbound *inbound)
{
    uint64_t from;

    decode_path(inbound);
    /* These checks use only the head, so a request that fails them is refused
     * before any of its body is stored. */
    inbound->body_max = INBOUND_BODY_MAX;
    inbound->bodies_max = INBOUND_BODIES_MAX;
    if (!check_certificate(inbound))
        return;
    if (path_is(inbound, "/raft"))
        judge_post(inbound, INBOUND_MESSAGE);
    else if (path_is(inbound, "/raft/snapshot"))
        judge_post(inbound, INBOUND_SNAPSHOT);
    else if (path_behind(inbound, "/raft/stream/") != NULL)
        judge_stream(inbound);
    else if (path_is(inbound, "/raft/probing"))
        inbound->purpose = INBOUND_PROBING;
    else
        inbound->route = route_of(inbound);
    /* Probes carry the sender's identity (see identity.h), so a change to it
     * also reaches members whose streams are already open. A probe gets its
     * response even if the identities conflict. */
    if (inbound->purpose == INBOUND_PROBING &&
        wire_check_sender(&inbound->peers->self, &inbound->reader) == 0 &&
        wire_parse_id(http1_value(&inbound->reader, WIRE_FROM), &from))
        (void)peers_admit(inbound->peers, from, &inbound->reader);
    if (inbound->purpose == INBOUND_ROUTE && inbound->route == NULL)
        inbound_refuse(inbound, 404, "404 page not found");
}
