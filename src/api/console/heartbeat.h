/* Tells heartbeats from other changes, using only the store and the times of its revisions.
 *
 * A heartbeat is a put with a lease, a delete of keys that share a lease, or one of more than five
 * puts, or more than five deletes, of a key within an hour. This includes lock traffic.
 *
 * A compaction, restart or snapshot can make it impossible to count a key's puts in that hour. Its
 * version then has to show an average of more than five an hour. */
#ifndef CHORAD_CONSOLE_HEARTBEAT_H
#define CHORAD_CONSOLE_HEARTBEAT_H

#include "chorad/mvcc.h"
#include "times.h"

#define HEARTBEAT_CHANGES 5

/* Returns whether the put, which needs its key, revisions and version, ends such a series.
 * It uses only the index, so a visitor of `reader` may call it. */
bool heartbeat_put_repeats(struct mvcc_reader *reader, struct times *times,
                           const struct mvcc_kv *put);
/* The same for the key's delete at `rev`. */
bool heartbeat_delete_repeats(struct mvcc_reader *reader, struct times *times,
                              struct bytes key, int64_t rev);
/* Returns whether the key had a lease at `rev`, or false if that cannot be read. No visit
 * of the reader's records may be in progress. */
bool heartbeat_had_lease(struct mvcc_reader *reader, struct bytes key,
                         int64_t rev);
/* Returns whether the key's delete at `rev` looks like the end of a lease or a lock: the keys that
 * were deleted with it had the same lease. It has the same precondition. */
bool heartbeat_is_release(struct mvcc_reader *reader, struct bytes key,
                          int64_t rev);

/* Returns the revision of the key's last delete before the one at `rev`, or 0. */
int64_t heartbeat_previous_delete(struct mvcc_reader *reader, struct bytes key,
                                  int64_t rev);

#endif
