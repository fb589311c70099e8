/* Transfers leadership, and tracks which voters are fit to receive it.
 * Only the main loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_LEADERSHIP_H
#define CHORAD_NODE_ENGINE_LEADERSHIP_H

#include "chorad/node_request.h"
#include "chorad/raft.h"
#include <uv.h>

struct engine;

/* ---- leadership.c: leadership transfer ---- */

void engine_move_leader(struct engine *engine, struct node_transfer *transfer);
/* Transfers leadership to the best connected voter (transferee.c): before a
 * shutdown, when the store is damaged, and for a MoveLeader with
 * CLUSTER_ANY_TRANSFEREE. Waits at most two election timeouts. ERR_NOT_LEADER;
 * ERR_UNHEALTHY if no other voter is connected. */
void engine_hand_over(struct engine *engine, struct node_transfer *transfer);
/* While `defers` is true, a sole voter does not campaign. */
void engine_defer_self_election(struct engine *engine, bool defers);
/* For the `leads` hook: returns whether a transfer has ended this member's leadership. */
bool engine_has_handed_over(const struct engine *engine);
/* Returns how many members, including this one, have been continuously
 * connected since `since_ns`. */
size_t engine_connected_since(const struct engine *engine, uint64_t since_ns,
                              bool voters_only);

/* ---- reports.c ---- */

/* Returns the largest backlog of the other members that a commit needs. Any thread. */
uint64_t engine_quorum_backlog_bytes(const struct engine *engine);

/* ---- transferee.c ---- */

/* Records since when this member's connection to the voter's registered URL has worked
 * (0: it does not), and whether the voter has a stream open to this member. Call it for
 * every voter on every tick. */
void engine_note_link(struct engine *engine, uint64_t id,
                      uint64_t dialed_since_ns, bool has_dialed);
/* For a leader: returns whether `id` is a voter without which the voters that have
 * responded within an election timeout form no quorum. */
bool engine_quorum_needs(const struct engine *engine, uint64_t id);

/* ---- fast_failover.c ---- */

/* Reports that a member's process has exited. If it was the leader and a majority
 * has seen the exit, a new leader is elected before the election timeout. */
void engine_died(struct engine *engine, uint64_t id);

/* ---- parts of struct engine ---- */

/* leadership.c */
struct leadership {
    uint64_t since_ns; /* when this member last became leader */
    struct node_transfer *transfers;
    /* When this member last began a transfer, and in which term. */
    uint64_t transfer_ns;
    uint64_t transfer_term;
    size_t to_successor; /* pending calls of engine_propose_to_successor */
    bool campaigned;     /* the only voter has campaigned at startup */
    /* The first election timeout is not shortened any more. */
    bool ticks_settled;
    uint64_t opened_ns;
};

/* reports.c: a follower's latest report. */
struct follower_report {
    uint64_t id;
    uint64_t at_ns; /* the last tick before it arrived */
    uint64_t delay_ns;
    uint64_t unflushed_bytes;
    uint64_t priority;
    uint64_t dialed_by;
    bool is_blank; /* from etcd or an older chorad */
};

/* transferee.c: what this member knows about a voter as a future leader. */
struct transferee {
    uint64_t id;
    uint64_t dialed_since_ns; /* see engine_note_link */
    bool has_dialed;
    /* Its current or last shortfall of dials. Zeroed when it no longer applies. */
    struct dial_shortfall {
        uint64_t since_ns; /* 0 while the leader does not observe it */
        uint64_t seen_ns;
        uint64_t needed; /* the count that ends it; 0 until it is confirmed */
        size_t voters;   /* the number of voters at `seen_ns` */
    } shortfall;
    uint64_t unstable_ns; /* when it last failed, was silent or lacked a link */
    uint64_t failed_ns;
    unsigned failures;
    /* priority.c: the checks in a row that it has passed in `checked_term`. */
    unsigned healthy_checks;
    uint64_t checked_term;
};

struct transferees {
    struct transferee voters[RAFT_CONF_CHANGES_MAX];
    uint64_t expected;  /* the last known leader, or its transferee */
    uint64_t dialed_by; /* this member's value for node/health/report.h */
};

/* priority.c */
struct leader_priority {
    uint64_t offered; /* the configured priority, or 0 while unfit to lead */
    /* After its last stall as leader, this member offers priority 0 for `penalty_ns`. */
    uint64_t stalled_ns;
    uint64_t penalty_ns;
    /* The leader's last check, and the commit index at that time. */
    uint64_t checked_ns;
    uint64_t latest_commit;
    /* The commit index one check earlier. A follower that has it counts as current, so
     * that its round trip does not matter. */
    uint64_t checked_commit;
    bool transfer_is_manual; /* this leader's latest transfer */
    uint64_t manual_term;    /* for which an operator has chosen this member */
};

/* stall.c: the state at the last tick. */
struct stall {
    uint64_t full_since_ns; /* 0: the store's backlog blocks no proposals */
    uint64_t stall_ns;
    uint64_t delay_ns;
    uint64_t commit;
    uint64_t commit_ns;     /* when `commit` last advanced or covered the log */
    uint64_t handover_term; /* of the transfer that this stall began, or 0 */
    unsigned held_ticks;    /* since Raft's last tick */
};

/* fast_failover.c */
struct fast_failover {
    uv_timer_t timer;
    uint64_t term; /* the term of the leader that exited */
    unsigned tries;
    bool has_seen_exit; /* cleared when a leader is known again */
};

#endif
