/* Asks the leader for the next step of this member's rejoin, until it has ended. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/rare.h"

#include <stdlib.h>
#include <string.h>

#define NO_QUORUM                                                              \
    "no other member is the leader; start the stopped members, or run "        \
    "`chorad recover` on a survivor if a majority has lost its data"
#define OLDER_LEADER                                                           \
    "the leader may be a member that runs etcd or an older chorad; use "       \
    "`etcdctl move-leader`, or replace this member with `etcdctl member "      \
    "remove` and `etcdctl member add`"

static void log_waiting(struct rejoin *rejoin, struct bytes reason)
{
    struct errmsg text;

    (void)err_set(&text, 0, "%.*s", (int)reason.len, (const char *)reason.data);
    if (strcmp(text.text, rejoin->reason.text) != 0)
        rejoin->reason_log_ns = 0;
    rejoin->reason = text;
    if (log_rate_is_due(&rejoin->reason_log_ns, clock_mono_ns(),
                        REJOIN_LOG_EVERY_NS))
        log_warn("waiting to rejoin the cluster", LOG_STR("reason", text.text));
}

static void know_members(struct members *members,
                         const struct cluster_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        if (!cluster_is_removed(members->domain->cluster, list->members[i].id))
            members_know_peer(members, &list->members[i]);
}

/* Adds the leader that another member has named to the peers, unless that
 * leader is this member's former id. Until a leader has sent its identity
 * (`awaits_admission`), a known leader is updated too, because its URL may be
 * outdated. */
static void know_leader(struct members *members, struct bytes body)
{
    const struct raft_ids *peers = &members->remote.peer_ids;
    struct cluster_member leader;

    if (rejoin_read_member(body, &leader) == 0 && leader.id != RAFT_NONE &&
        (standing_facts(members->standing).awaits_admission ||
         !raft_ids_has(peers, leader.id)) &&
        peers->count < RAFT_CONF_CHANGES_MAX &&
        cluster_member_at(
            &leader, 1, (char *const *)(uintptr_t)members->config->peer_urls) ==
            NULL)
        know_members(members,
                     &(struct cluster_list){.members = &leader, .n = 1});
    cluster_member_close(&leader);
}

static bool take_admission(struct rejoin *rejoin, uint64_t from,
                           struct bytes body)
{
    struct members *members = rejoin->members;
    const uint8_t *end =
        body.len > 0 ? memchr(body.data, '\n', body.len) : NULL;
    size_t len = end != NULL ? (size_t)(end - body.data) : 0;
    struct cluster_list list;

    if (!standing_facts(members->standing).awaits_admission)
        return true;
    if (end == NULL ||
        cluster_list_read(bytes_of(end, body.len - len), &list) < 0)
        return false;
    know_members(members, &list);
    cluster_list_close(&list);
    if (!standing_note_admission(members->standing, from,
                                 bytes_of(body.data, len)))
        return false;
    log_info("rejoining as a learner; catching up with the leader",
             LOG_HEX("local-member-id", members->domain->member_id));
    return true;
}

static void try_next_peer(struct rejoin *rejoin, unsigned status)
{
    rejoin->cursor++;
    rejoin->saw_older |= status == 404;
    rejoin->saw_own_cluster |= status == REJOIN_NOT_LEADER;
    rejoin->saw_other_cluster |= status == REJOIN_OTHER_CLUSTER;
    if (++rejoin->misses < rejoin->members->remote.peer_ids.count)
        return;
    log_waiting(rejoin,
                bytes_of_string(rejoin->saw_older ? OLDER_LEADER : NO_QUORUM));
    /* If only peers with another cluster id respond, the cluster has probably
     * been restored under that id since this rejoin began. startup/monitor.c
     * then decides whether to rejoin that cluster. */
    if (rejoin->saw_other_cluster && !rejoin->saw_own_cluster)
        standing_note_other_cluster(rejoin->members->standing);
    rejoin->misses = 0;
    rejoin->saw_older = false;
    rejoin->saw_own_cluster = false;
    rejoin->saw_other_cluster = false;
}

static void on_rejoin_response(struct peers_call *call, int err,
                               unsigned status, struct bytes body)
{
    struct rejoin *rejoin = container_of(call, struct rejoin, call);

    CHECK(rejoin->calling);
    rejoin->calling = false;
    if (engine_ends(rejoin->members->engine) || !rejoin->active)
        return;
    if (err == 0 && (status == REJOIN_FINISHED || status == REJOIN_LEARNER))
        rejoin->accepted =
            take_admission(rejoin, call->to, body) && status == REJOIN_FINISHED;
    else if (err == 0 && status == REJOIN_WAIT)
        log_waiting(rejoin, body);
    else if (err == 0 && status == REJOIN_REMOVED)
        standing_note_removed(rejoin->members->standing, true);
    else {
        if (err == 0 && status == REJOIN_NOT_LEADER)
            know_leader(rejoin->members, body);
        try_next_peer(rejoin, status);
        return;
    }
    rejoin->misses = 0;
}

static void send_rejoin_request(struct rejoin *rejoin)
{
    struct members *members = rejoin->members;
    const struct raft_ids *peers = &members->remote.peer_ids;

    /* While old entries are replayed, the membership may lack the current
     * members. If no peer is left, the list from the start of the rejoin is
     * used. */
    if (peers->count == 0)
        know_members(members, &rejoin->others);
    if (peers->count == 0)
        return;
    CHECK(rejoin->active);
    CHECK(!rejoin->calling);
    rejoin->calling = true;
    rejoin->call = (struct peers_call){
        .to = peers->ids[rejoin->cursor % peers->count],
        .method = "POST",
        .path = rejoin->path,
        .content_type = "application/json",
        .body = bytes_of_string(rejoin->self_json),
        .response_max = REJOIN_BODY_MAX,
        .timeout_ms = engine_timeout_ns(members->engine) / NS_PER_MS,
        .done = on_rejoin_response};
    peers_call(members->remote.peers, &rejoin->call);
}

static void finish_rejoin(struct rejoin *rejoin)
{
    struct members *members = rejoin->members;
    struct errmsg msg = {""};

    /* If the file stays, the next startup finds the rejoin complete. */
    if (rejoin_remove_file(members->config, &msg) < 0)
        log_warn("failed to remove the rejoin file",
                 LOG_STR("error", msg.text));
    MARK_RARE("rejoin: member is a voter again");
    rejoin->active = false;
    standing_note_rejoin(members->standing, false);
    metric_inc(rejoin->completed);
    log_info("rejoined the cluster",
             LOG_HEX("local-member-id", members->domain->member_id));
}

/* The rejoin file is in the data directory, which can be lost while a separate WAL
 * survives. The membership still shows that this learner is to become a voter. */
static bool has_forgotten_rejoin(const struct rejoin *rejoin,
                                 const struct cluster_member *self)
{
    const struct members *members = rejoin->members;

    return self != NULL && self->is_learner && !rejoin->accepted &&
           members->config->auto_rejoin &&
           standing_has_caught_up(members->standing) &&
           cluster_rejoin_step(members->domain->cluster, self, 0).step ==
               CLUSTER_REJOIN_PROMOTE;
}

void rejoin_check(struct rejoin *rejoin)
{
    struct members *members = rejoin->members;
    const struct cluster_member *self;

    if (members->remote.peers == NULL || engine_ends(members->engine) ||
        standing_facts(members->standing).is_removed)
        return;
    self = cluster_find(members->domain->cluster, members->domain->member_id);
    if (!rejoin->active && !has_forgotten_rejoin(rejoin, self))
        return;
    rejoin->active = true;
    if (self != NULL && (!self->is_learner || rejoin->accepted))
        finish_rejoin(rejoin);
    else if (!members->config->auto_rejoin)
        log_waiting(rejoin,
                    bytes_of_string("this member began to rejoin, but was "
                                    "restarted without --auto-rejoin"));
    else if (!rejoin->calling && !rejoin->accepted)
        send_rejoin_request(rejoin);
}

static double read_rejoining(void *arg)
{
    const struct rejoin *rejoin = arg;

    return atomic_load(&rejoin->active);
}

static void open_rejoin_metrics(struct rejoin *rejoin)
{
    metric_read(METRIC_GAUGE, "chorad_rejoin_in_progress",
                "1 while this member is rejoining the cluster, 0 otherwise.",
                NULL, 0, (struct metric_source){read_rejoining, rejoin});
    rejoin->completed = metric_counter(
        "chorad_rejoin_completed_total",
        "The total number of rejoins that this member has completed.", NULL, 0);
    rejoin->replaced = metric_counter("chorad_rejoin_members_added_total",
                                      "The total number of rejoining members "
                                      "added while this member is leader.",
                                      NULL, 0);
    rejoin->refused = metric_counter("chorad_rejoin_requests_refused_total",
                                     "The total number of rejoin requests "
                                     "refused while this member is leader.",
                                     NULL, 0);
}

void rejoin_open(struct rejoin *rejoin)
{
    struct members *members = rejoin->members;
    struct cluster_member self = {
        .id = members->domain->member_id,
        .name = (char *)(uintptr_t)members->config->name,
        .peer_urls = (char **)(uintptr_t)members->config->peer_urls};

    open_rejoin_metrics(rejoin);
    rejoin->self_json = cluster_member_json(&self);
    rejoin->path = rejoin_path(rejoin, REJOIN_REQUEST);
    if (!rejoin->active)
        return;
    standing_note_rejoin(members->standing, true);
    know_members(members, &rejoin->others);
    log_warn("rejoining the cluster under a new member id (--auto-rejoin)",
             LOG_HEX("local-member-id", self.id));
}

void rejoin_close(struct rejoin *rejoin)
{
    metric_forget(rejoin);
    cluster_list_close(&rejoin->others);
    free(rejoin->self_json);
    free(rejoin->path);
}
