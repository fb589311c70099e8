/* --auto-rejoin: a member that lost its data replaces itself.
 *
 * Terms
 *   joiner    The member that lost its data. It chooses a new random member id, so it
 *             never votes or acknowledges under the old one.
 *   vacancy   The record of a removed member that may come back (chorad/cluster.h).
 *
 * The joiner
 *   1. asks the members whether its peer URL has been in use   node/startup.h
 *   2. records the new id, and moves old data aside            rejoin/files.c
 *   3. repeats one request until the leader reports the end    POST REJOIN_REQUEST
 *
 * For each request the leader completes a linearizable read, derives the next step
 * from the membership, has the registered peer URL confirm the joiner's id
 * (GET REJOIN_CONFIRM), and proposes one ordinary configuration change:
 *
 *   old member -- remove --> vacancy -- add --> learner -- promote --> voter
 *
 * The membership is the leader's only state, so any leader continues a rejoin. The
 * joiner takes no part in Raft until the leader has sent it the cluster's identity:
 * otherwise it could learn the directory id of another emptied member.
 *
 * Invariants
 *   - The joiner sends, and the leader serves, one request at a time.
 *   - Only a leader whose linearizable read has succeeded proposes a step, and only for
 *     the member that was confirmed. It never removes itself. */
#ifndef CHORAD_NODE_REJOIN_H
#define CHORAD_NODE_REJOIN_H

#include "node/members.h"

struct rejoin {
    struct members *members;
    bool is_damaged; /* see rejoin_note_damage */

    /* As the joiner. */
    atomic_bool active;
    struct cluster_list others; /* as they were when the rejoin began */
    struct peers_call call;
    bool calling;
    bool accepted; /* the leader has nothing more to do */
    char *path;    /* of the call */
    char *self_json;
    size_t cursor;  /* the next peer to query */
    size_t misses;  /* peers in a row that do not lead */
    bool saw_older; /* these three are about those peers */
    bool saw_own_cluster;
    bool saw_other_cluster;
    struct errmsg reason; /* for waiting, as last logged */
    uint64_t reason_log_ns;

    /* As the leader. */
    bool serving;       /* a request */
    uint64_t joiner_id; /* the joiner that has priority until turn_ends_ns */
    uint64_t turn_ends_ns;
    uint64_t catch_up_index; /* that the joiner needs for its promotion */
    uint64_t catch_up_ends_ns;
    size_t url_cursor;
    uint64_t refusal_log_ns;

    struct metric *completed;
    struct metric *replaced;
    struct metric *refused;
};

/* ---- files.c ---- */

/* Reads rejoin.pending. *moving: data was being moved aside. ERR_NOTFOUND, ERR_CORRUPT;
 * on success the caller closes *start. */
int rejoin_read_pending(const struct node_config *config,
                        struct cluster_start *start, bool *moving,
                        struct errmsg *msg);
int rejoin_write_pending(const struct node_config *config,
                         const struct cluster_start *start, struct errmsg *msg);
int rejoin_remove_pending(const struct node_config *config, struct errmsg *msg);

struct rejoin_move {
    bool empty_store; /* it must not replace an earlier copy of the store */
    bool resumes;     /* lost/ already holds a part of this data */
};
/* Moves the data to lost/, in place of an earlier copy, and records the rejoin as
 * pending. The store and the WAL must be closed, and the other members must have a
 * quorum. */
int rejoin_move_aside(const struct node_config *config,
                      const struct cluster_start *start,
                      struct rejoin_move move, struct errmsg *msg);
/* The same for a member that has no data: deletes its store and its WAL. */
int rejoin_remove_unused(const struct node_config *config,
                         const struct cluster_start *start, struct errmsg *msg);

/* Once the WAL of the new member id exists: makes the pending rejoin the active one. */
int rejoin_activate(struct rejoin *rejoin, uint64_t member_id,
                    struct errmsg *msg);
/* Continues the active rejoin of that member id, if there is one. ERR_CORRUPT. */
int rejoin_load(struct rejoin *rejoin, uint64_t member_id, struct errmsg *msg);
int rejoin_remove_file(const struct node_config *config, struct errmsg *msg);

/* ---- joiner.c ---- */

/* After the transport is open. */
void rejoin_open(struct rejoin *rejoin);
void rejoin_close(struct rejoin *rejoin);
/* Sends the next request of an active rejoin, or ends it. Call on every tick. */
void rejoin_check(struct rejoin *rejoin);

/* ---- serve.c, leader.c: the routes ---- */

/* Reports whether this member's store or WAL is damaged. Its offers then show no quorum. */
void rejoin_note_damage(struct rejoin *rejoin, bool is_damaged);
/* Returns the body of a request for an offer; the caller frees it. `id` is 0 until Raft
 * is open. `identity` is NULL for a member without data. */
char *rejoin_offer_request(const struct node_config *config, uint64_t id,
                           const struct identity *identity);
void rejoin_serve(struct rejoin *rejoin, struct peers_request *request,
                  const struct peers_query *query);

#endif
