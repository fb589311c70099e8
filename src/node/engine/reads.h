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
/* Returns the time of the last tick (monotonic ns). */
uint64_t engine_last_tick_ns(const struct engine *engine);
/* Returns when the last pause of this process ended (monotonic ns), or 0. */
uint64_t engine_awake_since_ns(const struct engine *engine);
/* Returns false if this member may be stale after a pause or a leader change. */
bool engine_is_fresh(const struct engine *engine);

#endif
