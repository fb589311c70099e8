/* Declares the functions that the files of src/node/snapshot share. */
#ifndef CHORAD_NODE_SNAPSHOT_INTERNAL_H
#define CHORAD_NODE_SNAPSHOT_INTERNAL_H

#include "node/snapshot.h"

/* While a snapshot is sent, the limits on the held entries and on the growth of the
 * store's file are at least this. A lack of disk space or memory can end the send sooner. */
#define HOLD_MIN_BYTES ((uint64_t)1 << 30)

/* send.c: returns whether a snapshot is being sent that has not been abandoned. */
bool snapshotter_sends_need_log(const struct snapshotter *snapshotter);
/* send.c: cancels the current sends, except those for a repair: its member needs the store
 * even if it needs another snapshot afterwards. */
void snapshotter_abandon_sends(struct snapshotter *snapshotter);

/* backoff.c: records the result of a send that Raft has requested. */
void snapshotter_note_result(struct snapshotter *snapshotter, uint64_t to,
                             bool ok);
/* backoff.c: returns true if sends to the member are paused. Raft's request is then
 * reported as failed when the pause ends. */
bool snapshotter_postpone_send(struct snapshotter *snapshotter, uint64_t to);
void snapshotter_free_backoffs(struct snapshotter *snapshotter);

/* log_memory.c: frees the entries that exceed the limits and are not held. */
void snapshotter_compact_memory(struct snapshotter *snapshotter);

/* wal_size.c: returns whether a record at snapshotter_trailing_index would release a segment. */
bool snapshotter_wal_is_large(struct snapshotter *snapshotter);
/* wal_size.c: returns the index for a record that the WAL's size calls for. It is applied, but
 * may not be flushed yet. */
uint64_t snapshotter_trailing_index(const struct snapshotter *snapshotter);

/* hold.c: returns the first entry that some member is not known to have, or UINT64_MAX on
 * a follower. */
uint64_t snapshotter_first_lacking(const struct snapshotter *snapshotter);
/* hold.c: returns the first entry that must stay in memory for the recipient of a current
 * or recent snapshot, or UINT64_MAX. */
uint64_t snapshotter_hold(struct snapshotter *snapshotter);

#endif
