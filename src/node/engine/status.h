/* Reports the copy of the engine's state that the loop publishes after each pump and tick.
 * Any thread may call these functions. Two values may come from different moments. */
#ifndef CHORAD_NODE_ENGINE_STATUS_H
#define CHORAD_NODE_ENGINE_STATUS_H

#include "chorad/node_health.h"
#include <stdbool.h>
#include <stdint.h>

struct engine;

struct engine_progress {
    uint64_t leader; /* RAFT_NONE: not known */
    uint64_t term;
    uint64_t commit;
    uint64_t applied;
    bool is_leader;
};

struct engine_progress engine_published(const struct engine *engine);
/* These two return one field of the above, for callers that run for every request. */
uint64_t engine_published_term(const struct engine *engine);
uint64_t engine_published_leader(const struct engine *engine);
/* Returns whether the leader has exited so recently that a fast failover may still elect
 * its successor. */
bool engine_is_failing_over(const struct engine *engine);

/* ---- health; node/health.h defines the terms ---- */

enum node_stage engine_stage(const struct engine *engine);
/* Returns whether this member has caught up since its startup. That is permanent. */
bool engine_is_serving(const struct engine *engine);
/* Returns whether this member can complete every kind of call now. */
bool engine_is_available(const struct engine *engine);
/* Sets the facts that the engine measures on each tick: `availability`, `outage`,
 * `is_sole_voter`, `has_lost_leader` and `writes_are_stalled`. */
void engine_add_health_facts(const struct engine *engine,
                             struct health_facts *facts);

#endif
