/* --auto-rejoin: a member that lost its data replaces itself.
 *
 * Terms
 *   joiner    The member that lost its data. It chooses a new random member id, so it
 *             never votes or acknowledges under the old one.
 *   vacancy   The record of a removed member that may come back (chorad/cluster.h).
 *
 * The joiner
 *   1. asks any member whether its peer URL has been in use    GET  REJOIN_OFFER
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
 * otherwise it could learn the directory id of another emptied member. */
#ifndef CHORAD_NODE_REJOIN_H
#define CHORAD_NODE_REJOIN_H

#include "node/members.h"

struct rejoin {
    struct members *members;

    /* As the joiner. */
    atomic_bool active;
    struct cluster_list others; /* as they were when the rejoin began */
    struct peers_call call;
    bool calling;
    bool accepted; /* the leader has nothing more to do */
    char *path;    /* of the call */
    char *self_json;
    size_t cursor; /* the peer to ask */
    size_t misses; /* peers in a row that do not lead */
    bool saw_older;
    struct errmsg reason; /* for waiting, as last logged */
    uint64_t reason_log_ns;

    /* As a member that may have to become a joiner. */
    struct ask_all offers;
    bool asking;
    bool asked_since_removal;
    bool restarting;
    uint64_t offers_due_ns;

    /* As the leader. */
    bool serving;       /* a request */
    uint64_t joiner_id; /* whose turn it is */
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

/* Chooses start->self and records the decision to rejoin. With `keep`, the next
 * rejoin_clear_data moves the old data aside, in place of an earlier copy. */
int rejoin_begin(const struct node_config *config, struct cluster_start *start,
                 bool keep, struct errmsg *msg);
/* Before the data directory is opened. If a rejoin has been begun and has no WAL yet,
 * clears the directory and fills in `start`. */
int rejoin_clear_data(const struct node_config *config,
                      struct cluster_start *start, struct errmsg *msg);
/* After the WAL is open. Activates the rejoin that belongs to it, if there is one, and
 * fills in `start` if the WAL is empty. */
int rejoin_load(struct rejoin *rejoin, struct cluster_start *start,
                bool log_is_empty, struct errmsg *msg);
int rejoin_remove_file(const struct node_config *config, struct errmsg *msg);

/* ---- joiner.c ---- */

/* After the transport is open. */
void rejoin_open(struct rejoin *rejoin);
void rejoin_close(struct rejoin *rejoin);
/* Called on every tick. */
void rejoin_check(struct rejoin *rejoin, uint64_t now_ns);

/* ---- detect.c ---- */

/* Called on every tick. Restarts a member as a joiner once its peers show that its
 * directory has been replaced. */
void rejoin_detect(struct rejoin *rejoin, uint64_t now_ns);
/* A removed member must not exit yet, because it may be allowed to rejoin. */
bool rejoin_delays_exit(const struct rejoin *rejoin);

/* ---- serve.c, leader.c: the routes ---- */

void rejoin_serve(struct rejoin *rejoin, struct peers_request *request,
                  const struct peers_query *query);

#endif
