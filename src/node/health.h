/* Decides what a member can do for its clients. These functions do no I/O and read no
 * clock. chorad/node_health.h declares the part that the API uses.
 *
 * Terms
 *
 *   tick          One heartbeat interval. Time is counted in ticks, so that a pause of
 *                 the process does not count.
 *   sample        What the engine observes at one moment.
 *   stage         How far the member has caught up since its startup.
 *   availability  Which calls the member can complete now.
 *   outage        For how long it has been unable to feed its watches.
 *   confirmed     It has passed a read barrier, or it leads.
 *   redirect      To refuse a call or end a stream so that the client tries another member.
 *
 * Algorithm
 *
 *   on each tick   engine/health_samples.c --> stage.c, availability.c --> engine_status
 *   for each call  engine_status --> health_facts.c --> state.c, redirection.c
 *
 * Invariants
 *
 * 1. Time alone never leads to NODE_SERVING. Only catching up does, and it is permanent.
 * 2. The only voter is never in NODE_LEADERLESS.
 * 3. A leader's disk never counts as slow or blocked. The leader hands over instead
 *    (engine/stall.c).
 * 4. A member that has just been confirmed is neither behind nor cut off.
 * 5. A call that needs nothing is always admitted.
 * 6. A member that redirects writes is not serving for the gRPC Health service. */
#ifndef CHORAD_NODE_HEALTH_RULES_H
#define CHORAD_NODE_HEALTH_RULES_H

#include "chorad/node_health.h"
#include <stdint.h>

/* ---- stage.c ---- */

struct stage_sample {
    uint64_t election_ticks;
    uint64_t uptime_ns;
    uint64_t request_timeout_ns;
    uint64_t commit;
    uint64_t applied;
    bool has_leader;
    bool is_sole_voter;
};

/* The wait for the first read barrier since startup. */
struct first_barrier {
    uint64_t wal_commit; /* the commit index at startup; the owner sets it */
    /* Since a leader was last known. Unlike `leaderless_ticks` below, it also counts
     * while this member is the only voter, as it may be for a part of its WAL's replay. */
    uint64_t leader_search_ticks;
};

/* Returns the stage of a member that has not caught up yet. Call it on every tick, and
 * when a leader is found. */
enum node_stage stage_tick(struct first_barrier *first,
                           const struct stage_sample *sample);

/* ---- availability.c ---- */

struct availability_sample {
    uint64_t election_ticks;
    uint64_t election_ns;
    uint64_t applied;
    bool is_leader;
    bool is_sole_voter;
    bool has_leader;
    bool has_seen_leader_exit;
    bool is_applying; /* committed entries wait to be applied */
    bool awaits_read_index;

    bool disk_is_stalled; /* for half the request timeout */
    bool store_is_full;   /* its backlog blocks proposals */
    bool has_handed_over; /* because of a stall that continues */
    uint64_t wal_busy_ns; /* with the current write */
    uint64_t submitted_appends;
    uint64_t finished_appends;
    uint64_t unsynced_bytes;
    /* How much the leader sends without waiting for a response. */
    uint64_t window_messages;
    uint64_t window_bytes;
};

/* Starts zeroed. The fields are private to availability.c. */
struct availability {
    uint64_t leaderless_ticks;  /* stays 0 for the only voter */
    uint64_t unconfirmed_ticks; /* since it was last confirmed */
    uint64_t unreached_ticks;   /* spent waiting for a read index */
    uint64_t detached_ticks;    /* consecutive; see is_detached */
    uint64_t unfed_ticks; /* since a barrier passed or an entry was applied */
    /* Messages with entries that have arrived since an append last finished. One append
     * may cover several. */
    uint64_t unsynced_messages;
    /* At the last tick. */
    uint64_t applied;
    uint64_t finished_appends;
};

/* The fields of struct health_facts that the counters determine. */
struct availability_facts {
    enum node_availability availability;
    enum node_outage outage;
    bool has_lost_leader;
};

void availability_tick(struct availability *a,
                       const struct availability_sample *sample);
/* Records that this member has passed a read barrier, or has become leader. */
void availability_confirm(struct availability *a,
                          const struct availability_sample *sample);
/* Records that this member has learned of a leader. */
void availability_note_leader(struct availability *a,
                              const struct availability_sample *sample);
/* Records that the leader has responded to a ReadIndex request. */
void availability_note_read_index(struct availability *a);
/* Records that a message with entries has arrived. */
void availability_note_entries(struct availability *a);

/* Returns whether it is time for the read barrier that confirms this member again. */
bool availability_needs_barrier(const struct availability *a,
                                const struct availability_sample *sample);
struct availability_facts availability_decide(
    const struct availability *a, const struct availability_sample *sample);

/* ---- redirection.c ---- */

/* Returns why a member in that state redirects writes, as a literal, or NULL if it does
 * not. Assumes --redirect-clients. */
const char *health_redirection_reason(enum node_availability availability);
/* The part of health_decide that applies only with --redirect-clients. */
void health_decide_redirection(const struct health_facts *facts,
                               struct node_health *health);

#endif
