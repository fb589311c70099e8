/* Makes reads linearizable. A barrier waits until this member has applied everything that
 * was committed when the wait began. One round of ReadIndex serves a group of barriers.
 * Only the main loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_READS_H
#define CHORAD_NODE_ENGINE_READS_H

#include "chorad/node_request.h"

struct engine;

/* ---- read.c ---- */

/* Returns whether every acknowledged write is readable without a barrier. Any
 * thread. */
bool engine_reads_free(const struct engine *engine);
/* Starts a read barrier. `done` is called once, with `err` set: before this
 * returns if engine_reads_free, otherwise on the loop. Any thread. */
void engine_barrier(struct engine *engine, struct node_barrier *barrier);
/* Calls `done` on the loop once the log is applied up to `index`. Fails with
 * ERR_TIMEOUT after 1 s, or at once if 1,000 such waits are pending. Any thread. */
void engine_await_index(struct engine *engine, struct node_barrier *barrier,
                        uint64_t index);

/* ---- freshness.c ---- */

/* Returns the longest time between two ticks, including the time since the last one. */
uint64_t engine_longest_pause_ns(const struct engine *engine);
/* Returns false if this member may be stale after a pause or a leader change. */
bool engine_is_fresh(const struct engine *engine);

/* ---- parts of struct engine ---- */

/* read.c: barriers in the current round (`round`), queued for the next round
 * (`next`), or waiting for a known index to be applied (`index`). */
struct reads {
    struct queue queue; /* node_barrier.node; from any thread */
    struct node_barrier *round;
    struct node_barrier *next;
    struct node_barrier *index;
    size_t awaiting; /* barriers from engine_await_index */
    uint64_t round_id;
    uint64_t round_started_ns;
    /* Set while this member leads a cluster of one and has applied an entry of its
     * term, so that every acknowledged write is applied. Any thread may read it. */
    atomic_bool free;
    bool alone; /* the last result of is_alone in pump.c */
};

/* freshness.c: `gaps` counts the events after which this member may be stale.
 * `asked` is its value when the latest barrier started, and `closed` the value
 * that a successful barrier has covered. */
struct freshness {
    uint64_t gaps;
    uint64_t asked;
    uint64_t closed;
    bool is_asking;
    struct node_barrier barrier;
    uint64_t last_tick_ns;
    uint64_t longest_pause_ns; /* between two ticks */
    uint64_t awake_since_ns;
};

#endif
