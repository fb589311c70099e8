/* Finds other clusters at the peer URLs that this member's settings or membership name: a
 * restored cluster that it must join (cmd/restore makes one), or a separate one.
 *
 * Raft connects only members of one cluster, so it shows neither of these cases:
 *
 *   separate clusters   Members that were meant to form one cluster each have a leader
 *                       of their own. The member logs an error.
 *   a restore           A peer has been restored to replace this member's cluster. The
 *                       startup table then makes this member join it (PEERS_RESTORED).
 *
 * The member regularly describes itself to each named peer that it is not connected to. The
 * peer compares the two descriptions (other_clusters/compare.h), and responds with the result.
 *
 * After a restore, the old members could elect a leader before the restored one has started,
 * and acknowledge writes that they must not give up. A member that follows restores therefore
 * does not vote after its startup until one of these has happened:
 *
 *   - every named peer has responded;
 *   - a few election timeouts have passed in which no restored peer has announced its startup;
 *   - the member has a leader, or a peer would not follow a restore anyway.
 *
 * A restored member waits in the same way before it asks any peer to join it, because one of
 * them may have newer writes. */
#ifndef CHORAD_NODE_OTHER_CLUSTERS_H
#define CHORAD_NODE_OTHER_CLUSTERS_H

#include "node/members.h"
#include "node/other_clusters/compare.h"

struct named_peer;

struct other_clusters {
    struct members *members; /* set by the owner */

    uint64_t idle_since_ms; /* set by the startup; see identity.h */
    bool had_leader;        /* in this process */
    uint64_t wait_ends_ns;  /* 0: the member no longer waits for its peers */
    /* The members of a restored cluster that this member must join, or empty. */
    struct cluster_list restored;

    /* The current round of requests. */
    struct named_peer *peers;
    size_t n_peers;
    size_t n_calls;

    /* The latest caller of a separate cluster that this member does not name, and so does not ask. */
    char *unnamed_url;
    uint64_t unnamed_ends_ns;

    uint64_t due_ns;
    uint64_t pause_ns;
    uint64_t separate_log_ns;
    uint64_t restore_log_ns;
    struct metric *separate_peers;
    struct metric *restore_abandoned;
};

/* ---- poll.c ---- */

/* Call it once the transport is open. */
void other_clusters_open(struct other_clusters *others);
/* Call it on every tick. */
void other_clusters_check(struct other_clusters *others, uint64_t now_ns);
/* Call it after the transport has closed. */
void other_clusters_close(struct other_clusters *others);

/* ---- announce.c ---- */

struct restore_announcer;

/* Call it before the store opens. Returns NULL unless the member has been restored to replace its
 * cluster, and has had no leader since. */
struct restore_announcer *restore_announcer_start(
    const struct node_config *config);
/* Accepts NULL. Blocks for at most one request. */
void restore_announcer_stop(struct restore_announcer *announcer);

/* ---- serve.c ---- */

/* Returns this member's description. Raft must be open. */
struct member_view other_clusters_own_view(struct other_clusters *others);
/* Serves GET COMPARE_PATH. */
void other_clusters_serve(struct other_clusters *others,
                          struct peers_request *request, struct bytes body);

#endif
