/* Throttles background jobs (snapshots, defragmentation, compaction, index
 * checkpoints, page checks) so that they do not slow down WAL syncs, which every
 * write waits for.
 *
 * While the WAL is idle, jobs run at full speed. While it is being synced, a job
 * pauses for as long as it has just worked. If syncs have become slower than they
 * are without a job, the pause grows by the same factor, up to PACING_FACTOR_MAX.
 * A job therefore always runs for at least a quarter of the time.
 *
 * The state is global because the disk is shared. Any thread may call these
 * functions. Client requests are never paced. */
#ifndef CHORAD_BASE_PACING_H
#define CHORAD_BASE_PACING_H

#include <stdbool.h>
#include <stdint.h>

#define PACING_FACTOR_MAX 3

/* Turns pacing on or off and registers chorad_pacing_throttled_seconds_total.
 * Pacing is off until this is called. */
void pacing_open(bool enabled);

/* Records a WAL sync that took `took_ns` and ended at `now_ns`. */
void pacing_record_sync(uint64_t took_ns, uint64_t now_ns);

/* Returns whether the WAL was synced recently, even if pacing is off. */
bool pacing_wal_is_busy(uint64_t now_ns);

/* Lowers the CPU priority of the calling thread and of the threads it starts. An
 * unprivileged process cannot undo this, so do not call it on a thread that
 * requests wait for. */
void pacing_mark_background(void);

/* Pauses between two units of work. Call it often, with no lock held. *since_ns is
 * the time at which the work since the last pause began; set it to 0 before the
 * first call. A caller that blocks on something else adds that time to it. */
void pacing_pause(uint64_t *since_ns);

/* The length of that pause after `worked_ns` of work, for a thread that cannot
 * sleep and postpones its next step instead. The result counts as throttled time. */
uint64_t pacing_delay_ns(uint64_t worked_ns, uint64_t now_ns);

#endif
