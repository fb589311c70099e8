/* Manages the cluster's members: the membership, Raft's messages to them, and
 * the cluster version. node/standing.h decides who may exchange those messages. */
#ifndef CHORAD_NODE_MEMBERS_H
#define CHORAD_NODE_MEMBERS_H

#include "chorad/base/metrics.h"
#include "chorad/member_status.h"
#include "chorad/node_calls.h"
#include "chorad/peer.h"
#include "node/domain.h"
#include "node/engine.h"
#include "node/remote.h"
#include "node/standing.h"

struct version_poll;

struct members_metrics {
    struct metric *late_heartbeats;
    struct metric *promoted;
    struct metric *urls_match;
    struct raft_ids shown_ids; /* the ids that have metric series */
    char *shown_version;
};

struct heard_member {
    uint64_t id;
    uint64_t at_ns;
};

/* The state of tls_url.c. */
struct tls_url_update {
    bool is_settled;       /* this process replaces no more URLs */
    bool is_busy;          /* `probe` or `change` is in progress */
    uint64_t wait_from_ns; /* the start of the delay before the next probe */
    uint64_t log_ns;       /* when a failure may be logged again */
    struct peers_call probe;
    struct node_change change;
};

struct members {
    const struct node_config *config;
    struct engine *engine;
    struct domain *domain;
    struct standing *standing;
    struct remote remote;

    uint64_t started_ms;   /* since 1970 */
    uint64_t last_beat_ns; /* the last heartbeat sent; 0: none as this leader */

    struct heard_member heard[IDENTITY_MEMBERS_MAX]; /* silence.c */
    size_t heard_count;
    bool url_unregistered; /* advertised.c */
    struct tls_url_update tls_url;
    /* own_removal.c: how long it has had a leader, but no connection of its own to a voter. */
    uint64_t undialed_ms;

    uint64_t leader_seen_ns;
    uint64_t quorum_log_ns;   /* when a lost quorum may be logged again */
    uint64_t refusal_log_ns;  /* when a refused addition may be logged again */
    enum defrag_claim defrag; /* for the status */
    /* Returns the backup's part of the status. NULL without a backup URL. */
    struct backup_status (*backup_status)(const void *arg);
    const void *backup_arg;

    uint64_t conf_index;    /* of the newest configuration change */
    atomic_bool is_learner; /* this member */

    struct version_poll *version_poll; /* in progress, or NULL */
    uint64_t version_due_ns;           /* 0: at once */

    struct members_metrics metrics;
};

/* ---- membership.c ---- */

/* Implements node_change_members: checks the change, then proposes it. */
void members_change(struct members *members, struct node_change *change);
/* Proposes a change without checks. `change` needs its id, owner and callback.
 * Takes ownership of `context`, which is malloc'ed or NULL. */
void members_propose_change(struct members *members, struct node_change *change,
                            enum cluster_change_type type, char *context);
/* The same, for the addition of a voter or a learner. */
void members_propose_addition(struct members *members,
                              struct node_change *change,
                              const struct cluster_member *member);
/* Applies a configuration change entry and completes its pending request. */
void members_apply(struct members *members, const struct raft_entry *entry);
/* Follows the applied entry `index`, which has set a member's attributes or the cluster
 * version. Attributes can add a member; see cluster_note_refusal and missing.c. */
void members_apply_attributes(struct members *members, uint64_t index);
/* Updates the flags that other threads read, and the metrics, after a
 * membership change. Calls standing_note_removed if this member was removed. */
void members_changed(struct members *members);
/* Call after the transport has closed. */
void members_close(struct members *members);

/* ---- strict.c ---- */

/* Returns whether the leader must drop a forwarded membership change, because a voter that awaits
 * a snapshot would be needed for the new quorum. The proposer's request then times out. */
bool members_drops_proposal(struct members *members,
                            const struct raft_message *message);

/* ---- missing.c ---- */

/* Call it before each entry is applied. If the entry is about a member that this member's list
 * lacks, it adds that member. False: it cannot, so the entry must not be applied, and the engine
 * has failed. */
bool members_know_subject(struct members *members,
                          const struct raft_entry *entry);
/* Returns why a received proposal must not reach Raft, or NULL. It would stop every member. */
const char *members_refuse_proposal(const struct members *members,
                                    const struct raft_message *message);

/* ---- own_removal.c ---- */

/* Call on every tick. */
void members_check_own_removal(struct members *members);
/* Returns whether this member stops if the member `by` refuses it as removed. */
bool members_accepts_refusal(const struct members *members, uint64_t by);

/* ---- silence.c ---- */

/* Call for each valid message that is received. */
void members_note_message(struct members *members,
                          const struct raft_message *message);
/* On the leader: whether that member has sent no heartbeat response or pre-vote
 * for two election timeouts. */
bool members_is_silent(const struct members *members, uint64_t id);

/* ---- advertised.c, listener_mismatch.c, tls_url.c: this member's peer URLs ---- */

/* Call both on every tick, once the membership is current. */
void members_check_advertised(struct members *members);
void members_check_tls_url(struct members *members, uint64_t now_ns);
/* Returns why the other members cannot dial this one, with the remedy, or NULL. */
const char *members_listener_mismatch(const struct members *members);

/* ---- peers.c: the peer transport ---- */

/* Completes `config` from the member's settings and opens the transport. `start` is
 * the initial cluster of a member without data, and otherwise empty. */
void members_connect(struct members *members, struct peers_config *config,
                     const struct cluster_start *start);
/* Sends Raft messages and takes ownership of them. None may be a snapshot. */
void members_send(struct members *members, struct raft_message *messages,
                  size_t n);
/* Adds the member to the transport, unless it is this one or is leaving. */
void members_know_peer(struct members *members,
                       const struct cluster_member *member);
/* Makes the transport's list of peers match the membership. */
void members_know_peers(struct members *members);

/* ---- lost_quorum.c ---- */

/* Called on every tick. Logs the remedy if there has been no leader for a while. */
void members_check_quorum(struct members *members, uint64_t now_ns);

/* ---- status.c ---- */

/* Appends the body of GET /chorad/status. */
void members_put_status(const struct members *members, struct buf *out);

/* ---- version.c, downgrade.c: the cluster's version ---- */

/* Every 4 s, updates the storage version. The leader also polls the members'
 * versions and proposes the cluster version. */
void members_check_versions(struct members *members, uint64_t now_ns);
/* Appends the body of GET /version. */
void members_put_version(const struct members *members, struct buf *out);
void members_downgrade(struct members *members,
                       struct node_downgrade *downgrade);

/* ---- etcd34.c, older_etcd.c: members that run an older etcd ---- */

/* The engine's `adapt` hook. While a member may run etcd 3.4, replaces the request's
 * entry with the form which that version applies; ERR_NOT_CAPABLE if there is none. Other errors:
 * the request must fail, but an older etcd would carry it out. */
int members_adapt_request(struct members *members,
                          struct node_request *request);
/* False: members_adapt_request needs the current cluster version to decide, so the
 * member has to catch up with the log before it proposes. */
bool members_versions_known(const struct members *members);

/* ---- metrics.c ---- */

void members_metrics_open(struct members *members);

#endif
