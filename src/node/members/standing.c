/* Tracks whether this member may vote, acknowledge entries and serve clients,
 * and when the leader last heard from each member. node/startup.h decides what
 * happens to a member that may not. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <string.h>

/* A removed member stops no sooner than this after it learns of its removal
 * (source: etcd). A restart for a rejoin does not wait. */
#define REMOVED_DELAY_NS NS_PER_S
#define SILENT_ELECTIONS 2

static bool is_out_of_raft(const struct members *members)
{
    return members->removal != MEMBERS_NOT_REMOVED || members->lost_entries ||
           members->is_copy;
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
        log_error("refusing clients", LOG_STR("reason", reason));
}

bool members_may_exchange(const struct members *members,
                          enum raft_message_type type)
{
    if (members_await_founders(members) || members->lost_entries ||
        members->is_copy || members->own_url.awaited)
        return false;
    /* A removed member has stepped down, so it never sends these two types. It
     * still accepts them, because they may commit its removal and so complete a
     * pending request for that removal. */
    if (members->removal != MEMBERS_NOT_REMOVED)
        return type == RAFT_MSG_APP || type == RAFT_MSG_HEARTBEAT;
    return (members->loss_claim.term == 0 &&
            !members->identity.wal_unchecked) ||
           (type != RAFT_MSG_VOTE && type != RAFT_MSG_PRE_VOTE &&
            type != RAFT_MSG_TIMEOUT_NOW);
}

void members_set_copy(struct members *members, bool is_copy)
{
    if (members->is_copy == is_copy)
        return;
    members->is_copy = is_copy;
    if (is_copy)
        leave_raft(members, "this process is a copy of a member that runs at "
                            "its registered peer URL");
    else
        members_refuse_clients(members, NULL);
}

/* ---- removal ---- */

void members_removed_self(struct members *members, bool verified)
{
    bool was_removed = members->removal != MEMBERS_NOT_REMOVED;

    if (members->removal != MEMBERS_REMOVAL_VERIFIED)
        members->removal =
            verified ? MEMBERS_REMOVAL_VERIFIED : MEMBERS_REMOVAL_REPORTED;
    if (was_removed)
        return;
    members->removed_stop_ns = clock_mono_ns() + REMOVED_DELAY_NS;
    leave_raft(members, "this member has been removed from the cluster");
    log_warn("this member has been permanently removed from the cluster; it "
             "cannot join that cluster again with its data directory",
             LOG_HEX("local-member-id", members->domain->member_id),
             LOG_STR("data-dir", members->config->data_dir));
}

void members_check_removed(struct members *members, uint64_t now_ns)
{
    if (members->removed_stop_ns == 0 || now_ns < members->removed_stop_ns)
        return;
    members->removed_stop_ns = 0;
    if (members->config->removed != NULL)
        members->config->removed(members->config->arg);
}

/* ---- lost entries ---- */

/* Two kinds of refused message are evidence about this member's own data: a
 * heartbeat that commits entries which it lacks, and entries that contradict
 * its committed ones. A single invalid message must not stop a member, so each
 * is recorded only as a claim. The claim is accepted if no valid heartbeat from
 * the leader refutes it within an election timeout. */
static void note_refusal_as_claim(struct members *members, uint64_t term,
                                  const char *refusal)
{
    struct claim *claim = strcmp(refusal, RAFT_COMMIT_BEYOND_LOG) == 0
                              ? &members->loss_claim
                          : strcmp(refusal, RAFT_CONTRADICTS_COMMITTED) == 0
                              ? &members->divergence_claim
                              : NULL;

    if (claim != NULL && claim->term == 0 &&
        members->engine->role != RAFT_LEADER)
        *claim = (struct claim){.term = term};
}

/* A leader of a later term has seen no acknowledgement from this member, so its
 * heartbeat does not refute a loss. A nonzero commit index refutes a
 * divergence, because it shows that the two logs have matched. */
static void refute_claims(struct members *members,
                          const struct raft_message *heartbeat)
{
    if (heartbeat->term < members->engine->term)
        return;
    if (heartbeat->term <= members->loss_claim.term)
        members->loss_claim.term = 0;
    if (heartbeat->commit > 0)
        members->divergence_claim.term = 0;
}

static bool claim_stands(const struct members *members, struct claim *claim)
{
    return claim->term != 0 &&
           ++claim->ticks >= engine_election_ticks(members->engine);
}

static void check_claims(struct members *members)
{
    if (is_out_of_raft(members))
        return;
    members->diverged = claim_stands(members, &members->divergence_claim);
    if (!claim_stands(members, &members->loss_claim))
        return;
    members->lost_entries = true;
    leave_raft(members, "this member has lost entries that it acknowledged");
    log_error(
        "the leader has seen this member acknowledge entries that its WAL "
        "lacks; its directory may have been put back from an older copy",
        LOG_U64("term", members->loss_claim.term),
        LOG_U64("last-index", raft_last_index(members->engine->raft)));
}

/* The entry that publishes this startup's attributes follows every entry that
 * the member can have acknowledged in an earlier run. The WAL is therefore
 * complete once it holds that entry. */
static void check_wal_is_complete(struct members *members)
{
    const struct engine *engine = members->engine;

    if (!members->identity.wal_unchecked || engine->raft == NULL)
        return;
    if (members->complete_index == 0)
        members->complete_index = engine->applied;
    if (raft_synced_index(engine->raft) < members->complete_index)
        return;
    members->identity.wal_unchecked = false;
    members->identity_changed = true;
    log_info(
        "the leader has brought this member up to date, so it votes again");
}

/* ---- when each member was last heard from ---- */

/* If the table is full, the member that has been silent longest is replaced. */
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
    members_note_process_heard(members, message->from);
    if (refusal != NULL)
        note_refusal_as_claim(members, message->term, refusal);
    else if (message->type == RAFT_MSG_HEARTBEAT)
        refute_claims(members, message);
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
               SILENT_ELECTIONS * engine_election_ns(engine);
}

/* ---- the peer URL ---- */

/* A proxy may add or remove TLS, so differing schemes are no error once another
 * member has connected. */
const char *members_listener_mismatch(const struct members *members)
{
    const struct node_config *config = members->config;
    const struct cluster_member *self =
        cluster_find(members->domain->cluster, members->domain->member_id);

    if (self == NULL || members->was_dialed ||
        members->remote.peer_ids.count == 0)
        return NULL;
    for (char **url = self->peer_urls; *url != NULL; url++) {
        bool has_tls =
            strncmp(*url, "https:", 6) == 0 || strncmp(*url, "unixs:", 6) == 0;

        if (has_tls ? !config->peer_listens_plain_only
                    : !config->peer_listens_tls_only)
            return NULL;
    }
    if (config->peer_listens_tls_only)
        return "this member's registered peer URL uses http, but "
               "--listen-peer-urls uses https. Register the https URL with "
               "`etcdctl member update`, or listen on http again";
    return "this member's registered peer URL uses https, but "
           "--listen-peer-urls uses http. Listen on https, or register the "
           "http URL with `etcdctl member update`";
}

void members_check_standing(struct members *members, bool published)
{
    check_claims(members);
    members_check_own_url(members);
    members_prune_processes(members);
    if (!published)
        return;
    atomic_store(&members->caught_up, true);
    check_wal_is_complete(members);
    members_check_advertised(members);
}
