/* Manages the cluster's members: the membership, their identities,
 * Raft's messages to them, and the cluster version. */
#ifndef CHORAD_NODE_MEMBERS_H
#define CHORAD_NODE_MEMBERS_H

#include "chorad/base/metrics.h"
#include "chorad/identity.h"
#include "chorad/member_status.h"
#include "chorad/node_calls.h"
#include "chorad/peer.h"
#include "node/domain.h"
#include "node/engine.h"
#include "node/remote.h"

struct peer_process;
struct version_poll;

struct members_metrics {
    struct metric *late_heartbeats;
    struct metric *identity_conflicts;
    struct metric *promoted;
    struct metric *urls_match;
    struct raft_ids shown_ids; /* the ids that have metric series */
    char *shown_version;
};

/* Evidence from a refused message that this member's log is incomplete or has
 * diverged. It is kept until it is refuted or accepted. */
struct claim {
    uint64_t term; /* of the message; 0: there is no claim */
    unsigned ticks;
};

struct heard_member {
    uint64_t id;
    uint64_t at_ns;
};

/* This process's check of its own registered peer URLs. */
struct own_url_check {
    struct peers_call call;
    char *target;  /* the call's URL or path; NULL without a call */
    size_t cursor; /* counts the registered URLs, and then the peers */
    uint64_t due_ns;
    bool awaited; /* this member stays out of Raft until the first result */
    bool reached_self;
};

/* The state only advances. */
enum members_removal {
    MEMBERS_NOT_REMOVED,
    MEMBERS_REMOVAL_REPORTED, /* by a peer: the member stops */
    MEMBERS_REMOVAL_VERIFIED, /* it also records the removal for good */
};

struct members {
    const struct node_config *config;
    struct engine *engine;
    struct domain *domain;
    struct remote remote;

    uint64_t started_ms;   /* since 1970 */
    uint64_t last_beat_ns; /* the last heartbeat sent; 0: none as this leader */

    struct identity identity;
    struct identity saved_identity; /* the known contents of the file */
    bool identity_changed;          /* since the last save began */
    bool saving_identity;           /* on a worker */
    const char *wal_dir;            /* the file's directory */
    uint64_t conflict_log_ns;       /* when each warning may be logged again */
    uint64_t waiting_log_ns;
    uint64_t deferral_log_ns;
    struct raft_ids deferred_ids; /* new peers that wait to be recorded */
    uint64_t deferred_ends_ns;
    /* For node/rejoin.h. */
    bool awaits_admission; /* trusts no peer's identity before the leader's */
    /* A peer knows another directory id for this member, or has another origin.
     * Also set if a rejoin finds only peers with another cluster id. */
    bool refused_as_replaced;
    bool started_empty;
    /* This member started empty and founded a cluster alone. A peer of an older cluster
     * reached it before its first write, or within 3 s of its startup. */
    bool founded_beside;
    bool damaged; /* the store or the WAL; see node/startup.h */

    /* standing.c */
    const char *_Atomic refusal; /* why clients are refused, or NULL */
    atomic_bool caught_up;       /* at least once, with this data directory */
    bool lost_entries;           /* a leader has proved it */
    bool diverged;               /* the leader contradicts a committed entry */
    uint64_t complete_index; /* ends identity.wal_unchecked once it is synced */
    struct claim loss_claim;
    struct claim divergence_claim;
    struct heard_member heard[IDENTITY_MEMBERS_MAX];
    size_t heard_count;
    bool url_unregistered; /* advertised.c */
    bool was_dialed; /* another member has opened a stream since startup */

    /* processes.c, own_url.c */
    uint64_t process_id;
    struct peer_process *processes;
    struct own_url_check own_url;
    bool
        is_copy; /* another process with this member id is at the registered URL */

    uint64_t leader_seen_ns;
    uint64_t quorum_log_ns;      /* when a lost quorum may be logged again */
    struct raft_ids leaving_ids; /* see members_is_leaving */
    uint64_t leaving_index;      /* of the last of those removals */
    enum defrag_claim defrag;    /* for the status */
    /* Returns the backup's part of the status. NULL without a backup URL. */
    struct backup_status (*backup_status)(const void *arg);
    const void *backup_arg;

    uint64_t conf_index;          /* of the newest configuration change */
    atomic_bool is_learner;       /* this member */
    enum members_removal removal; /* of this member */
    uint64_t removed_stop_ns;     /* see members_check_removed; 0: not due */

    struct version_poll *version_poll; /* in progress, or NULL */
    uint64_t version_due_ns;           /* 0: at once */
    bool etcd34_logged; /* a request was refused because of etcd 3.4 */

    struct members_metrics metrics;
};

/* ---- membership.c ---- */

/* Implements node_change_members: checks the change, then proposes it. */
void members_change(struct members *members, struct node_change *change);
/* Proposes a change without checks. `change` needs its id, owner and callback.
 * Takes ownership of `context`, which is malloc'ed or NULL. */
void members_propose_change(struct members *members, struct node_change *change,
                            enum cluster_change_type type, char *context);
/* Applies a configuration change entry and completes its pending request. */
void members_apply(struct members *members, const struct raft_entry *entry);
/* Follows the applied entry `index`, which has set a member's attributes or the cluster
 * version. Attributes can add a learner; see cluster_note_refusal. */
void members_apply_attributes(struct members *members, uint64_t index);
/* Updates the flags that other threads read, and the metrics, after a
 * membership change. Calls members_removed_self if this member was removed. */
void members_changed(struct members *members);

/* ---- standing.c: whether this member may vote and serve ---- */

/* Takes this member out of Raft and refuses clients, because it was removed.
 * `verified` is false if the report may come from another history with the same ids. Such a
 * removal is not recorded, so a restart ends it, as in etcd. */
void members_removed_self(struct members *members, bool verified);
/* Calls the config's `removed` after a delay in which the response to the
 * removal can be sent. */
void members_check_removed(struct members *members, uint64_t now_ns);
/* Whether a Raft message of that type may be sent or received now. A member
 * whose WAL may lack acknowledged entries takes no part in elections. */
bool members_may_exchange(const struct members *members,
                          enum raft_message_type type);
/* Call for each received message, with the result of engine_receive. */
void members_note_message(struct members *members,
                          const struct raft_message *message,
                          const char *refusal);
/* On the leader: whether that member has sent no heartbeat response or pre-vote
 * for two election timeouts. */
bool members_is_silent(const struct members *members, uint64_t id);
/* Sets the reason for refusing clients, a literal, or clears it with NULL. No
 * effect on a member that was removed or has lost entries, which refuses
 * clients permanently. */
void members_refuse_clients(struct members *members, const char *reason);
/* Called on every tick. `published`: this startup's attributes have been applied. */
void members_check_standing(struct members *members, bool published);
/* Returns why the other members cannot dial this one, with the remedy, or NULL. */
const char *members_listener_mismatch(const struct members *members);

/* ---- processes.c, own_url.c: two processes with one member id ---- */

#define MEMBERS_PROCESS_PATH "/chorad/process"
/* POST, from a peer that opens no streams. The recipient's id follows in hexadecimal. */
#define MEMBERS_DIALED_PATH "/chorad/dialed/"

/* Appends the body of GET MEMBERS_PROCESS_PATH. */
void members_put_process(const struct members *members, struct buf *out);
/* Implements the transport's `judge_process` callback. */
enum peers_verdict members_judge_process(struct members *members, uint64_t id,
                                         uint64_t process_id, bool at_url);
/* Takes this process out of Raft and refuses clients, unless a peer has dialed it. `by` is
 * the member that has found the original, and may be this one. */
void members_note_copy(struct members *members, uint64_t by);
/* A peer has dialed this process, which is therefore at its registered URL. */
void members_note_dialed(struct members *members);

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

/* ---- identity_file.c ---- */

/* Removes the identity file. Call it before a new WAL is created, which must
 * not inherit the identity of a lost one. */
int members_drop_identity(const char *wal_dir, struct errmsg *msg);
/* Sets `wal_lost` in the file of a member whose identity has not been loaded. */
int members_mark_wal_lost(const char *wal_dir, uint64_t member_id,
                          struct errmsg *msg);
/* The same for `wal_unchecked`. No effect on a member that knows no peer's directory. */
int members_mark_wal_unchecked(const char *wal_dir, uint64_t member_id,
                               struct errmsg *msg);
/* Reads the identity, or creates one. `term` is that of the WAL's hard state. */
int members_load_identity(struct members *members, const char *wal_dir,
                          const struct cluster_start *start, uint64_t term,
                          struct errmsg *msg);
int members_save_identity(struct members *members, struct errmsg *msg);
/* Saves a changed identity on a worker, so that a slow disk does not stall the loop. */
void members_save_identity_later(struct members *members);
void members_choose_history(struct members *members, uint64_t term);
/* Gives a leader without a history id the cluster's first one. It is derived from the first
 * committed request, so that a successor chooses the same id, or is random if that request is no
 * longer in the log. Returns false if no request has been applied yet. */
bool members_choose_first_history(struct members *members);
/* At startup: chooses a new history id and saves the identity. */
int members_begin_history(struct members *members, uint64_t term,
                          struct errmsg *msg);

/* ---- identity_check.c ---- */

/* Implements the transport's `admit` callback: decides whether to accept
 * messages from a peer with that identity. */
enum peers_verdict members_admit_peer(struct members *members, uint64_t from,
                                      const char *text);
/* Records the identity of the leader that admits this member. True means that it does
 * not conflict, and that all of this member's identity is on disk. */
bool members_record_peer(struct members *members, uint64_t from,
                         struct bytes text);
/* Gives the current identity to the transport. */
void members_publish_identity(struct members *members);
/* True while --bootstrap-require-all or a rejoin keeps this member out of Raft. */
bool members_await_founders(const struct members *members);
/* Called on every tick. */
void members_check_identity(struct members *members);

/* ---- lost_quorum.c ---- */

/* Called on every tick. Logs the remedy if there has been no leader for a while. */
void members_check_quorum(struct members *members, uint64_t now_ns);
/* At startup: finds the removals that are committed after `applied`. */
int members_note_removals(struct members *members,
                          const struct wal_contents *log, uint64_t applied,
                          struct errmsg *msg);
/* Whether one of those removes the member. No messages are exchanged with it. */
bool members_is_leaving(const struct members *members, uint64_t id);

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

/* ---- etcd34.c: members that run etcd 3.4 ---- */

/* The engine's `adapt` hook. While a member may run etcd 3.4, replaces the request's
 * entry with the form which that version applies; ERR_NOT_CAPABLE if there is none. */
int members_adapt_request(struct members *members,
                          struct node_request *request);
/* False: members_adapt_request needs the current cluster version to decide, so the
 * member has to catch up with the log before it proposes. */
bool members_versions_known(const struct members *members);

/* ---- metrics.c ---- */

void members_metrics_open(struct members *members);
void members_close(struct members *members);

#endif
