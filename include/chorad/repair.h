/* Replaces a damaged store with an image from another member.
 *
 * The WAL holds everything that the member has promised: its term, its vote and the
 * entries it acknowledged. The store is only the result of applying committed entries,
 * so any member's store can stand in for it.
 *
 * Terms
 *   source   A member of the same history that sends its store as an image.
 *   marker   The file member/repair/pending. It requests a repair at the next startup.
 *
 * Algorithm
 *   1. A node that finds damage writes the marker and has its process restarted. If it
 *      can still run, it first checks that a source exists (node/repair.h).
 *   2. Before the node opens, the repair locks the WAL and opens the peer transport
 *      without Raft. It asks the members in member/repair/peers, the leader first.
 *      It fails instead if the damaged store opens and the WAL lacks its last entry.
 *      If the store does not open, it marks the WAL as unchecked in the identity.
 *   3. The source sends the image to the member's registered peer URL, like a snapshot.
 *   4. The repair builds a store from the image and opens it to verify it. It updates the
 *      WAL, renames the damaged store to member/kv.damaged, renames the new store into
 *      place and retires the marker. After a crash it starts again at step 2.
 *
 * Invariants
 *   - The image is no older than the WAL's snapshot record, so no entry is missing.
 *   - If the WAL has the image's last entry, all entries stay. Otherwise the image is
 *     recorded as a snapshot, as in Raft's InstallSnapshot: it covers the WAL's entries
 *     or contradicts them, and contradicted entries were never committed.
 *   - The term never decreases, and becomes at least the source's. A deposed leader can
 *     therefore not count the image as an acknowledgement of its own entries. */
#ifndef CHORAD_REPAIR_H
#define CHORAD_REPAIR_H

#include "chorad/node_config.h"

#include <uv.h>

struct repair;

/* Whether repairs are enabled and the marker exists. */
bool repair_is_pending(const struct node_config *config);

/* Starts step 2 on the loop. `config` outlives the repair; its auth_tokens and hooks
 * are not used. `done` is called on the loop after the repair has been freed. Its `err`
 * is negative if no source delivered an image; the cause has been logged, and the node
 * must then be opened with `repair_failed`. The same applies if this call fails, in
 * which case `done` is not called. */
int repair_start(uv_loop_t *loop, const struct node_config *config,
                 void (*done)(void *arg, int err), void *arg,
                 struct repair **out);

/* Registers the progress metrics and resets them. The repair updates the byte counts. */
void repair_progress_reset(bool repairing);
/* How much of the image has arrived. False, with 0 percent, until a transfer has begun.
 * Any thread. */
bool repair_progress_percent(unsigned *percent);

/* Takes ownership of a non-blocking connection to the peer port. */
void repair_add_connection(struct repair *repair, int fd, bool secure);

#endif
