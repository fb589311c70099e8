/* Drives the Raft core: proposes requests, has entries written to the WAL, has
 * committed entries applied, and responds to the callers. It reaches the state
 * machine, the membership and the network only through `struct engine_hooks`.
 *
 * Terms
 *
 *   loop     The member's main event loop thread, which owns the engine.
 *   request  An operation that goes through the Raft log. It is held until Raft
 *            accepts it, and then waits, indexed by id, until it is applied.
 *   barrier  A wait until this member has applied everything that was committed
 *            when the wait began. A read after a barrier is linearizable.
 *   round    One ReadIndex exchange, which serves a group of barriers.
 *   append   A unit of work from Raft for the WAL writer thread.
 *   pump     engine_pump, which carries out Raft's updates.
 *
 * Algorithm
 *
 *   any thread                         loop                      WAL writer
 *   engine_propose --> requests --> propose.c --> Raft
 *   engine_barrier --> barriers --> read.c -----> Raft
 *                                   pump.c <----- updates
 *                                     |---------- append ----------> wal
 *                                     |---------- appended <--------'
 *                                     |--> hooks: send, apply, install
 *                                     '--> responses
 *
 * The loop drains both queues, proposes the requests in batches, and starts a
 * round for the barriers. For each update, the pump sends the messages, submits
 * the append and applies the committed entries; a leader therefore replicates
 * an entry while it writes its own copy. After about 1 ms of applying, the pump
 * yields to the loop, even in the middle of an entry, so that heartbeats are not
 * delayed. A barrier passes when
 * its round has returned an index and that index is applied. A leader that is
 * the cluster's only member needs no round.
 *
 * Invariants
 *
 * 1. A request succeeds only after its entry is committed and applied. One
 *    that times out may still be applied later.
 * 2. Entries are applied in index order, and none twice. Those that were committed
 *    before startup come from replay.c, not from Raft's updates.
 * 3. Appends return to Raft in the order of submission, and after the sync that
 *    they require. Those after a snapshot wait until it is installed.
 * 4. A request is proposed again only if it can no longer commit: an entry of a
 *    later term has been applied without it, and no snapshot was installed in
 *    between. Configuration changes and requests bound to one term are never
 *    proposed again.
 * 5. A barrier joins only a round that starts after it has arrived.
 * 6. After engine_fail, nothing more is applied and the member stops.
 * 7. Only the loop calls these functions, unless they are marked otherwise.
 * 8. A normal entry may be applied before this member has synced it, but reaches
 *    the store's file or a backup only afterwards (engine_await_wal). A
 *    configuration change is applied only after a commit index that covers it
 *    is synced.
 *
 * struct engine is private (engine/internal.h). This header has startup and shutdown.
 * It includes one header for each other job:
 *
 *   engine/state.h        Raft's state and the applied index, for the loop
 *   engine/status.h       the copy of that state that any thread may read
 *   engine/wal_access.h   opening the WAL, and writing to it outside Raft
 *   engine/hooks.h        callbacks into the rest of the member
 *   engine/requests.h     proposals and their responses
 *   engine/reads.h        read barriers
 *   engine/replication.h  messages, appends and applying
 *   engine/leadership.h   transfers and failover
 *   engine/work.h         tasks and background jobs */
#ifndef CHORAD_NODE_ENGINE_H
#define CHORAD_NODE_ENGINE_H

#include "chorad/module_flags.h"
#include "node/engine/hooks.h"
#include "node/engine/leadership.h"
#include "node/engine/reads.h"
#include "node/engine/replication.h"
#include "node/engine/requests.h"
#include "node/engine/state.h"
#include "node/engine/status.h"
#include "node/engine/wal_access.h"
#include "node/engine/work.h"
#include "node/health.h"
#include <uv.h>

/* ---- engine.c: startup and shutdown ---- */

/* Copies `flags`. With `priority_requests`, lease revocations tolerate a larger apply
 * backlog. Free the result with engine_free, after engine_init has been called. */
struct engine *engine_new(const struct module_flags *flags,
                          bool priority_requests);
/* Initializes the queues and the eventfd. Call it before the WAL or Raft is
 * opened. */
int engine_init(struct engine *engine, uv_loop_t *loop,
                const struct engine_hooks *hooks, void *arg,
                struct errmsg *msg);
/* Sets this member's id, and the configuration at the store's applied index. Takes
 * ownership of `conf`. Call it once, before engine_open_raft. */
void engine_set_membership(struct engine *engine, uint64_t member_id,
                           struct raft_conf_state conf);
/* Creates Raft from the WAL's contents. The store ends at `applied`. `min_campaign_term`
 * is as in struct raft_init. */
int engine_open_raft(struct engine *engine, const struct wal_contents *contents,
                     uint64_t applied, uint64_t applied_term,
                     uint64_t min_campaign_term, struct errmsg *msg);
/* Starts the engine on the loop. The first tick is one heartbeat interval later. */
void engine_start(struct engine *engine);
/* Stops the ticks. Pending and new requests and barriers fail with ERR_STOPPED. */
void engine_stop(struct engine *engine);
/* Call it after the transport has closed. Calls `ended` once all background
 * jobs and tasks have finished. */
void engine_detach(struct engine *engine, void (*ended)(void *arg));
/* Stops the WAL writer, frees Raft and closes the WAL. */
void engine_shut(struct engine *engine);
/* Closes the libuv handles, and then calls `ended`. */
void engine_close_handles(struct engine *engine, void (*ended)(void *arg));
void engine_free(struct engine *engine);

/* ---- common.c ---- */

/* Reports an unrecoverable error. The first call logs it and calls the `fatal`
 * hook. Any thread. */
void engine_fail(struct engine *engine, const char *what, const char *why);
/* Stops applying entries for good, because the store is unusable and the process is about
 * to restart. Raft still runs, so that leadership can be handed over. */
void engine_halt(struct engine *engine);
bool engine_is_halted(const struct engine *engine);
/* Returns whether engine_fail has been called. Any thread. */
bool engine_has_failed(const struct engine *engine);
/* Returns whether engine_stop has been called. */
bool engine_is_stopping(const struct engine *engine);
/* Returns whether the engine is stopping or has failed. No new work may start
 * then. */
bool engine_ends(const struct engine *engine);

/* Returns a new id, made of the low 16 bits of the member id, the startup time
 * and a counter. Ids are unique across restarts (see start_ids), and among
 * members whose ids differ in those bits. Any thread. */
uint64_t engine_next_id(struct engine *engine);
uint64_t engine_heartbeat_ms(const struct engine *engine);
uint64_t engine_election_ns(const struct engine *engine);
unsigned engine_election_ticks(const struct engine *engine);
/* Returns the request timeout: 5 s plus two election timeouts. */
uint64_t engine_timeout_ns(const struct engine *engine);

#endif
