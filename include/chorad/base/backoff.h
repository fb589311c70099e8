/* How much long work (a snapshot, a defragmentation, a compaction) rests, so that
 * it doesn't slow down the syncs of the log, which every write waits for: as long
 * as it works, and as many times longer as they are slower than without it. The
 * state is the process's, as the disk is. */
#ifndef CHORAD_BASE_BACKOFF_H
#define CHORAD_BASE_BACKOFF_H

#include <stdbool.h>
#include <stdint.h>

/* Long work rests at most so many times as long as it works: it has to end. */
#define BACKOFF_MAX 4

/* The log was written and synced, which took that long and ended now. */
void backoff_note_sync(uint64_t took_ns, uint64_t now_ns);

/* Whether the log has been synced of late. Any thread. */
bool backoff_others_write(uint64_t now_ns);

/* How long to rest after that much work; 0 where nobody writes. Any thread. */
uint64_t backoff_throttle_ns(uint64_t worked_ns, uint64_t now_ns);

#endif
