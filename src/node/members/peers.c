/* Connects the node to the peer transport: sends messages and maintains its
 * list of peers. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <stdlib.h>

/* ---- sending messages ---- */

/* Warns if this leader's heartbeats are late. The leader or its disk is then
 * overloaded, and the followers may elect another leader (source: etcd's
 * contention detector).
 *
 * Heartbeats with a ReadIndex context count too. They also reset the followers'
 * election timers, and while reads are pending, the periodic heartbeats carry
 * such a context. */
static void watch_heartbeat(struct members *members,
                            const struct raft_message *message, uint64_t now_ns)
{
    uint64_t allowed_ns = 2 * members->config->flags.heartbeat_ms * NS_PER_MS;
    uint64_t since_ns = now_ns - members->last_beat_ns;

    if (members->last_beat_ns == 0 || since_ns <= allowed_ns)
        return;
    metric_inc(members->metrics.late_heartbeats);
    log_warn("leader failed to send out heartbeat on time; took too long, "
             "leader is overloaded likely from slow disk",
             LOG_HEX("to", message->to),
             LOG_NS("heartbeat-interval", allowed_ns / 2),
             LOG_NS("expected-duration", allowed_ns),
             LOG_NS("exceeded-duration", since_ns - allowed_ns));
}

void members_send(struct members *members, struct raft_message *messages,
                  size_t n)
{
    uint64_t now_ns = 0;
    size_t kept = 0;

    for (size_t i = 0; i < n; i++) {
        struct raft_message message = messages[i];

        CHECK(message.type != RAFT_MSG_SNAP);
        messages[i] = (struct raft_message){0};
        if (standing_may_exchange(members->standing, message.type))
            messages[kept++] = message;
        else
            raft_message_close(&message);
    }
    for (size_t i = 0; i < kept; i++) {
        if (messages[i].type != RAFT_MSG_HEARTBEAT)
            continue;
        if (now_ns == 0)
            now_ns = clock_mono_ns();
        watch_heartbeat(members, &messages[i], now_ns);
    }
    if (now_ns != 0)
        members->last_beat_ns = now_ns;
    if (kept > 0)
        peers_send(members->remote.peers, messages, kept);
}

/* ---- the list of peers ---- */

void members_know_peer(struct members *members,
                       const struct cluster_member *member)
{
    if (member->id == members->domain->member_id ||
        members->remote.peers == NULL ||
        remote_is_leaving(&members->remote, member->id))
        return;
    raft_ids_add(&members->remote.peer_ids, member->id);
    peers_add(members->remote.peers, member->id,
              (const char *const *)(uintptr_t)member->peer_urls);
}

void members_forget_peer(struct members *members, uint64_t id)
{
    if (!raft_ids_has(&members->remote.peer_ids, id) ||
        members->remote.peers == NULL)
        return;
    raft_ids_remove(&members->remote.peer_ids, id);
    peers_remove(members->remote.peers, id);
}

void members_know_peers(struct members *members)
{
    size_t n;
    const struct cluster_member *m =
        cluster_members(members->domain->cluster, &n);

    /* Iterate backwards, because members_forget_peer removes the id from this
     * list. */
    for (size_t i = members->remote.peer_ids.count; i-- > 0;)
        if (cluster_find(members->domain->cluster,
                         members->remote.peer_ids.ids[i]) == NULL)
            members_forget_peer(members, members->remote.peer_ids.ids[i]);
    for (size_t i = 0; i < n; i++)
        members_know_peer(members, &m[i]);
}

void members_connect(struct members *members, struct peers_config *config,
                     const struct cluster_start *start)
{
    const struct node_config *own = members->config;

    CHECK(members->remote.peers == NULL);
    config->loop = engine_loop(members->engine);
    config->member_id = members->domain->member_id;
    config->process_id = standing_choose_process_id(members->standing);
    config->cluster_id = members->domain->cluster_id;
    config->peer_urls = own->peer_urls;
    config->tls = own->peer_tls;
    config->prefers_tls = own->peer_prefers_tls;
    config->version = CLUSTER_API_VERSION;
    config->min_cluster_version = CLUSTER_MIN_VERSION;
    config->heartbeat_ms = own->flags.heartbeat_ms;
    config->election_ms = own->flags.election_ms;
    config->read_timeout_ms = own->peer_read_timeout_ms;
    config->write_timeout_ms = own->peer_write_timeout_ms;
    members->started_ms = clock_wall_ns() / NS_PER_MS;
    members->remote.peers = peers_open(config);
    standing_publish_identity(members->standing);
    /* A member without data learns the membership from the log. Until then, it
     * takes its peers from the initial cluster. */
    for (size_t i = 0; i < start->list.n; i++)
        members_know_peer(members, &start->list.members[i]);
    if (start->list.n == 0) {
        members_know_peers(members);
        standing_await_own_url(members->standing);
    }
}

uint64_t members_peer_with_minor(const struct members *members, unsigned from,
                                 unsigned to)
{
    const struct remote *remote = &members->remote;

    for (size_t i = 0; remote->peers != NULL && i < remote->peer_ids.count;
         i++) {
        unsigned minor =
            peers_minor_version(remote->peers, remote->peer_ids.ids[i]);

        if (minor >= from && minor < to)
            return remote->peer_ids.ids[i];
    }
    return 0;
}
