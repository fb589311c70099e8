/* Takes Raft's messages from other members, has entries appended to the WAL, and has
 * committed entries applied.
 * Only the main loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_REPLICATION_H
#define CHORAD_NODE_ENGINE_REPLICATION_H

#include "chorad/raft.h"

struct engine;

/* ---- pump.c ---- */

/* Carries out Raft's updates until none is left or the time for applying is
 * used up. A nested call does nothing. */
void engine_pump(struct engine *engine);
/* Adopts the configuration of an installed snapshot, and the index and term at
 * which its image ends. Call it before engine_installed. */
void engine_jump(struct engine *engine, const struct raft_snapshot *snapshot,
                 uint64_t applied, uint64_t applied_term);
/* Reports the result of the `install` hook, and resumes the appends that waited. */
void engine_installed(struct engine *engine, bool failed);

/* ---- sync_gate.c ---- */

/* Blocks until every entry that was applied before the call is synced to the WAL. ERR_IO
 * if the WAL has failed. Any thread but the loop, until engine_free. */
int engine_await_wal(struct engine *engine, struct errmsg *msg);

/* ---- replay.c: the entries that were committed before startup ---- */

/* At a backlog of this size, a replay waits and a follower that catches up drops appends. */
#define REPLAY_BACKLOG_BYTES ((uint64_t)16 << 20)

/* Returns whether committed entries wait to be applied, from the WAL or from Raft. */
bool engine_has_committed(const struct engine *engine);
/* Reports the end of the `flush` hook's work. Any thread. */
void engine_flushed(struct engine *engine);

/* ---- apply_wait.c ---- */

/* Makes the loop ask the `may_apply` hook again, without waiting for a tick. Any thread. */
void engine_retry_apply(struct engine *engine);

/* ---- catch_up.c: the entries that this member has missed while it was down ---- */

/* Returns whether this member does not serve yet, and has already received more than
 * REPLAY_BACKLOG_BYTES. */
bool engine_lags_since_startup(const struct engine *engine);
/* Returns whether the append must be dropped. If so, the engine asks for it again later. */
bool engine_drops_to_catch_up(struct engine *engine,
                              const struct raft_message *append);

/* ---- validate.c: messages from other members ---- */

/* Returns why the message is invalid, in the form of raft_refusal, or NULL. */
const char *engine_refusal(struct engine *engine,
                           const struct raft_message *message);
/* Validates the message and passes it to Raft. Returns the reason if it is
 * refused, and NULL if it is accepted, deferred or silently dropped. */
const char *engine_receive(struct engine *engine,
                           const struct raft_message *message);

#endif
