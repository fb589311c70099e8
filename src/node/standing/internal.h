/* Defines the private state of src/node/standing, and the functions that its
 * files share. */
#ifndef CHORAD_NODE_STANDING_INTERNAL_H
#define CHORAD_NODE_STANDING_INTERNAL_H

#include "chorad/base/units.h"
#include "node/standing.h"

#define STANDING_LOG_EVERY_NS (10 * NS_PER_S)
/* Running members connect to a newly started member well within this time. */
#define FIRST_CONTACT_NS (3 * NS_PER_S)

struct peer_process;

/* Evidence from a refused message that this member's log is incomplete or has
 * diverged. It is kept until it is refuted or accepted. */
struct claim {
    uint64_t term; /* of the message; 0: there is no claim */
    unsigned ticks;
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

enum own_removal {
    OWN_REMOVAL_NONE,
    OWN_REMOVAL_REPORTED, /* by a peer: the member stops */
    OWN_REMOVAL_VERIFIED, /* it also records the removal for good */
};

/* The fields are grouped by the file that maintains them. struct standing_facts
 * explains those that it has too. */
struct standing {
    const struct node_config *config;
    struct engine *engine;
    struct domain *domain;
    struct remote *remote;

    /* facts.c */
    const char *data_refusal;
    const char *_Atomic refusal; /* the verdict's, for other threads */
    atomic_bool caught_up;

    /* identity_file.c. A file that changes `identity` sets `identity_changed`. */
    struct identity identity;
    struct identity saved_identity;
    bool identity_changed; /* since the last save began */
    bool saving_identity;  /* on a worker */
    bool started_empty;

    /* directory_check.c */
    bool awaits_admission;
    bool refused_as_replaced;
    /* This member started empty and founded a cluster alone. A peer of an older cluster
     * reached it before its first write, or within 3 s of its startup. */
    bool founded_beside;
    uint64_t conflict_log_ns; /* when each warning may be logged again */
    uint64_t waiting_log_ns;
    struct metric *conflicts;

    /* new_peers.c */
    struct raft_ids deferred_ids; /* new peers that wait to be recorded */
    uint64_t deferred_ends_ns;
    uint64_t deferral_log_ns;
    bool
        joins_unused_cluster; /* it was founded or restored, but has not served */

    /* restore.c */
    bool awaits_peers;

    /* removal.c */
    enum own_removal removal;
    uint64_t removed_stop_ns; /* 0: not due */

    /* lost_entries.c */
    struct claim loss_claim;
    struct claim divergence_claim;
    bool lost_entries;
    bool diverged;
    uint64_t complete_index; /* ends identity.wal_unchecked once it is synced */

    /* peer_copies.c */
    uint64_t process_id;
    struct peer_process *processes;

    /* own_url.c */
    struct own_url_check own_url;
    bool is_copy;
    bool was_dialed;
};

/* ---- facts.c ---- */

/* Publishes the verdict's refusal, and steps down if the member is excluded. Call it
 * after a change of `removal`, `lost_entries` or `is_copy`. */
void standing_enforce(struct standing *standing);

/* ---- lost_entries.c ---- */

/* Call it on every tick. */
void standing_check_claims(struct standing *standing);
/* Call it on every tick once this startup's attributes have been applied. */
void standing_check_wal_is_complete(struct standing *standing);

/* ---- no_history.c ---- */

bool standing_has_entry_from_leader(const struct standing *standing);
bool standing_has_no_history(const struct standing *standing);

/* ---- identity_file.c ---- */

/* Blocks. No worker may be saving the identity. */
int standing_save_identity(struct standing *standing, struct errmsg *msg);
/* Saves a changed identity on a worker, so that a slow disk does not stall the loop. */
void standing_save_identity_later(struct standing *standing);

/* ---- identity_edit.c ---- */

/* Writes the file and the store's copy of it. Any thread. */
int standing_write_identity(const struct node_config *config,
                            const struct identity *identity,
                            struct errmsg *msg);

/* ---- history_id.c ---- */

/* Returns a random number that is not 0. */
uint64_t standing_random_id(void);
/* Gives a leader without a history id the cluster's first one. It is derived from the first
 * committed request, so that a successor chooses the same id, or is random if that request is no
 * longer in the log. Returns false if no request has been applied yet. */
bool standing_choose_first_history(struct standing *standing);

/* ---- directory_check.c ---- */

/* Call it on every tick. */
void standing_check_identity(struct standing *standing);

/* ---- new_peers.c ---- */

/* Returns whether the peer has to wait before its directory id is recorded. */
bool standing_defer_new_peer(struct standing *standing, uint64_t from,
                             const struct identity *peer);

/* ---- peer_copies.c ---- */

/* Returns a request for STANDING_PROCESS_PATH, without its recipient and callback. */
struct peers_call standing_process_call(const struct standing *standing);
/* Returns the process id in the response to it, or 0 unless that process has the id and
 * the data directory of member `id`, and this member's history. */
uint64_t standing_read_process(const struct standing *standing, uint64_t id,
                               unsigned status, struct bytes body);
/* Call it for each message from the member. */
void standing_note_process_heard(struct standing *standing, uint64_t id);
/* Frees the records of processes whose members are not in `kept`. */
void standing_prune_processes(struct standing *standing,
                              const struct raft_ids *kept);

/* ---- own_url.c ---- */

/* Call it on every tick. */
void standing_check_own_url(struct standing *standing);

#endif
