/* Tracks whether this member may vote, acknowledge and serve clients, and which members
 * the leader hears. node/startup.h decides what becomes of a member that may not. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <string.h>

/* A removed member stops that long after the change (source: etcd). */
#define REMOVED_DELAY_NS NS_PER_S
#define SILENT_ELECTIONS 2

static bool is_out_of_raft(const struct members *members)
{
    return members->removed || members->lost_entries;
}

static void leave_raft(struct members *members, const char *refusal)
{
    atomic_store(&members->refusal, refusal);
    if (members->engine->raft != NULL)
        raft_step_down(members->engine->raft);
}

void members_refuse_clients(struct members *members, const char *reason)
{
    if (!is_out_of_raft(members) &&
        atomic_exchange(&members->refusal, reason) != reason && reason != NULL)
        log_error("refusing clients while the other members have a quorum",
                  LOG_STR("reason", reason));
}

bool members_may_exchange(const struct members *members,
                          enum raft_message_type type)
{
    if (members_await_founders(members) || members->lost_entries)
        return false;
    /* It has stepped down, so it only receives these. They may commit its removal, which
     * completes the request for it. */
    if (members->removed)
        return type == RAFT_MSG_APP || type == RAFT_MSG_HEARTBEAT;
    return members->claim_term == 0 ||
           (type != RAFT_MSG_VOTE && type != RAFT_MSG_PRE_VOTE &&
            type != RAFT_MSG_TIMEOUT_NOW);
}

/* ---- removal ---- */

void members_removed_self(struct members *members)
{
    if (members->removed)
        return;
    members->removed = true;
    members->removed_ns = clock_mono_ns();
    leave_raft(members, "this member has been removed from the cluster");
    log_warn("this member has been permanently removed from the cluster; its "
             "data directory must be removed before it can join again",
             LOG_HEX("local-member-id", members->domain->member_id),
             LOG_STR("data-dir", members->config->data_dir));
}

void members_check_removed(struct members *members, uint64_t now_ns)
{
    if (members->removed_notified ||
        now_ns < members->removed_ns + REMOVED_DELAY_NS)
        return;
    members->removed_notified = true;
    if (members->config->removed != NULL)
        members->config->removed(members->config->arg);
}

/* ---- lost entries ---- */

/* A heartbeat's commit index never exceeds what its receiver has acknowledged. One that
 * does claims that this member has lost entries. A single invalid message must not stop
 * a member, so the claim counts only if no valid heartbeat of that term refutes it within
 * an election timeout. The member takes no part in elections meanwhile. */
static void note_heartbeat(struct members *members, uint64_t term,
                           const char *refusal)
{
    if (refusal == NULL && term <= members->claim_term &&
        term >= members->engine->term) {
        members->claim_term = 0;
    } else if (refusal != NULL && members->claim_term == 0 &&
               members->engine->role != RAFT_LEADER &&
               strcmp(refusal, RAFT_COMMIT_BEYOND_LOG) == 0) {
        members->claim_term = term;
        members->claim_ticks = 0;
    }
}

static void check_claim(struct members *members)
{
    const struct node_config *config = members->config;

    if (members->claim_term == 0 || is_out_of_raft(members) ||
        ++members->claim_ticks < config->election_ms / config->heartbeat_ms)
        return;
    members->lost_entries = true;
    leave_raft(members, "this member has lost entries that it acknowledged");
    log_error(
        "the leader has seen this member acknowledge entries that its WAL "
        "lacks; its directory may have been put back from an older copy",
        LOG_U64("term", members->claim_term),
        LOG_U64("last-index", raft_last_index(members->engine->raft)));
}

/* ---- the members that the leader hears ---- */

/* A full table gives up the entry that was heard longest ago. */
static void note_heard(struct members *members, uint64_t id)
{
    struct heard_member *heard = members->heard;
    size_t oldest = 0;
    size_t i = 0;

    for (; i < members->heard_count && heard[i].id != id; i++)
        if (heard[i].at_ns < heard[oldest].at_ns)
            oldest = i;
    if (i == IDENTITY_MEMBERS_MAX)
        i = oldest;
    else if (i == members->heard_count)
        members->heard_count++;
    heard[i] = (struct heard_member){id, clock_mono_ns()};
}

void members_note_message(struct members *members,
                          const struct raft_message *message,
                          const char *refusal)
{
    if (message->type == RAFT_MSG_HEARTBEAT)
        note_heartbeat(members, message->term, refusal);
    else if (message->type == RAFT_MSG_HEARTBEAT_RESP ||
             message->type == RAFT_MSG_PRE_VOTE)
        note_heard(members, message->from);
}

bool members_is_silent(const struct members *members, uint64_t id)
{
    const struct engine *engine = members->engine;
    uint64_t since_ns = engine->leadership.since_ns;

    if (since_ns < engine->freshness.awake_since_ns)
        since_ns = engine->freshness.awake_since_ns;
    for (size_t i = 0; i < members->heard_count; i++)
        if (members->heard[i].id == id && members->heard[i].at_ns > since_ns)
            since_ns = members->heard[i].at_ns;
    return id != members->domain->member_id &&
           clock_mono_ns() - since_ns >=
               SILENT_ELECTIONS * members->config->election_ms * NS_PER_MS;
}

/* ---- the peer URL ---- */

static void check_peer_url(struct members *members)
{
    const struct cluster *cluster = members->domain->cluster;
    const struct cluster_member *self =
        cluster_find(cluster, members->domain->member_id);
    size_t n;
    const struct cluster_member *all = cluster_members(cluster, &n);
    const struct cluster_member *holder =
        cluster_member_at((struct cluster_member *)(uintptr_t)all, n,
                          (char *const *)(uintptr_t)members->config->peer_urls);
    bool differs = self != NULL && holder != self;

    members->url_holder = differs && holder != NULL ? holder->id : 0;
    if (differs && !members->url_unregistered)
        log_warn("this member's peer URL differs from the registered one",
                 LOG_STR("advertised-peer-url", members->config->peer_urls[0]),
                 LOG_STR("registered-peer-url",
                         self->peer_urls[0] != NULL ? self->peer_urls[0] : ""),
                 LOG_HEX("member-registered-there", members->url_holder),
                 LOG_STR("remedy",
                         "check that the data directory belongs to this host; "
                         "correct --initial-advertise-peer-urls, or run "
                         "`etcdctl member update`"));
    members->url_unregistered = differs;
}

void members_check_standing(struct members *members, bool published)
{
    check_claim(members);
    if (!published)
        return;
    atomic_store(&members->caught_up, true);
    check_peer_url(members);
}
