/* Declares the functions that only the engine's files call. */
#ifndef CHORAD_NODE_ENGINE_INTERNAL_H
#define CHORAD_NODE_ENGINE_INTERNAL_H

#include "node/engine.h"

/* ---- wake.c ---- */

int wake_open(struct wake *wake, void (*turn)(void *arg), void *arg,
              struct errmsg *msg);
/* The loop's side of it; behind what writes from a prepare handle of its own.
 */
void wake_start(struct wake *wake, uv_loop_t *loop);
/* Has the loop do a turn soon: after something was queued for it. Any
 * thread. */
void wake_up(struct wake *wake);
/* The same for what a turn has left over: sockets and timers come first. */
void wake_again(struct wake *wake);
void wake_close(struct wake *wake);

/* ---- pending.c ---- */

void waiting_init(struct waiting *waiting);
void waiting_close(struct waiting *waiting);
void waiting_add(struct waiting *waiting, struct node_request *request);
struct node_request *waiting_find(const struct waiting *waiting, uint64_t id);
void waiting_remove(struct waiting *waiting, struct node_request *request);

/* ---- common.c ---- */

/* What is queued, one at least, until so much time has gone. True: there is
 * more to run. */
bool engine_run_tasks(struct engine *engine, uint64_t for_ns);

/* ---- pump.c ---- */

/* Appends that the log's thread has given back. */
void engine_take_appended(struct engine *engine);

/* ---- propose.c ---- */

void engine_take_requests(struct engine *engine);
/* To be called when an append has gone to the log's thread or come back, before
 * requests are taken. */
void engine_set_batching(struct engine *engine);
void engine_release_held(struct engine *engine);
/* An entry of that term is applied: what was proposed before it and isn't, never
 * will be, and is proposed again. */
void engine_lose_before(struct engine *engine, uint64_t term);
/* The state is a snapshot's: whether it holds what was proposed, nobody
 * knows. */
void engine_forget_terms(struct engine *engine);
void engine_expire_requests(struct engine *engine, uint64_t now_ns);
/* Answers all that waits. */
void engine_fail_requests(struct engine *engine, int err);

/* ---- deferred.c ---- */

/* Raft would make nothing of the message's change to the configuration. */
bool engine_must_defer(const struct engine *engine,
                       const struct raft_message *message);
/* Keeps the proposals of a message that Raft has just refused, or would. */
void engine_defer(struct engine *engine, const struct raft_message *message);
/* Proposes them if there is a leader who takes them. */
void engine_release_deferred(struct engine *engine);
/* Drops those that are due by then; UINT64_MAX: all. */
void engine_expire_deferred(struct engine *engine, uint64_t now_ns);

/* ---- read.c ---- */

void engine_take_barriers(struct engine *engine);
void engine_reads_ready(struct engine *engine, const struct raft_read *reads,
                        size_t n);
/* Lets those through whose index is applied. */
void engine_release_barriers(struct engine *engine);
void engine_expire_barriers(struct engine *engine, uint64_t now_ns);
void engine_fail_barriers(struct engine *engine, int err);
/* Another member leads now: the round under way is asked for there. */
void engine_ask_again(struct engine *engine);

/* ---- freshness.c ---- */

/* There is a reason to think that this member has missed something. */
void engine_lose_freshness(struct engine *engine);
/* Before a tick is noted. */
void engine_check_sleep(struct engine *engine);
/* Asks for a read barrier where there is such a reason, and a leader. */
void engine_refresh(struct engine *engine);

/* ---- leadership.c ---- */

/* What Raft tells of it. No event for Raft may come from here. */
void engine_note_leader(struct engine *engine,
                        const struct raft_soft_state *soft);
/* Raft's update has been carried out: what waits for a leader goes to the new
 * one. */
void engine_follow_leader(struct engine *engine);
void engine_check_transfers(struct engine *engine, uint64_t now_ns);
/* A leader whose log stalls makes room for another. */
void engine_check_stall(struct engine *engine);
/* May the member's clock for elections go on? */
bool engine_may_tick(const struct engine *engine);
/* At the start: what is left of the first wait for a leader is skipped once a
 * majority can be reached. */
void engine_settle_ticks(struct engine *engine, uint64_t now_ns);
/* A cluster of one has nobody to wait for. True: Raft has been told. */
bool engine_campaign_alone(struct engine *engine);

/* ---- fast_failover.c ---- */

void engine_fast_failover_open(struct engine *engine);

/* ---- metrics.c ---- */

void engine_metrics_open(struct engine *engine);
void engine_metrics_close(struct engine *engine);

#endif
