/* Uploads continuous backups (chorad/backup.h) from a running member.
 *
 * Terms
 *   shipped   The index up to which the history's log is in the backup.
 *   join      A new leader lists the history to find that index.
 *   check     A listing that finds segments from another writer. The newest of them is
 *             compared with the WAL. They come from a previous leader if it is equal, and
 *             from a clone of this cluster if it is not.
 *   audit     A listing that confirms the newest base and the log from there to the shipped
 *             index. It compares names and sizes, and reads only that base's manifest.
 *
 * Algorithm
 *   Every member takes time marks as it applies entries, and holds the WAL from the
 *   shipped index on, up to a size limit. Followers poll the leader for that index.
 *
 *   The leader runs two blocking jobs at most, each on its own thread: one that ships a
 *   segment from the WAL, and one that uploads a base or prunes. planner.h decides when.
 *   Entries that have left the WAL are recorded as a gap, and a new base follows.
 *
 *   Checks surround each pause in the writes, precede each base, and otherwise follow
 *   every 64th segment. A member that stops or loses its leadership ships what it has
 *   applied once more.
 *
 *   An audit is part of each join, follows each base and gap and each check that finds
 *   something, and is repeated at an interval, also when the cluster is idle.
 *
 * Invariants
 *   1. Only committed entries are uploaded, so segments of one cluster never disagree.
 *   2. The main loop never waits for the target, and an idle cluster uploads nothing.
 *   3. A leader that finds a clone's segments confirms its leadership with a quorum. It
 *      then uploads a conflict marker, which stops restores from choosing a history by
 *      themselves, and only then starts a new history. It deletes its segments that
 *      overlap the clone's once the new history has a base: until then they are the
 *      only backup of those entries, and they keep a replay from following the clone's
 *      log.
 *   4. Only an audit makes a base count, and only an audit ends the need for one. A need
 *      that a listing does not show gets a marker, so that it outlasts the leader.
 *   5. The newest base and the log after it have the same recipients, or a base is needed. */
#ifndef CHORAD_NODE_BACKUP_H
#define CHORAD_NODE_BACKUP_H

#include "node/members.h"

struct uploader;

/* Checks the settings, without accessing the target. *out is NULL if there is no backup
 * URL; all functions below accept that. */
int uploader_open(struct uploader **out, struct members *members,
                  struct errmsg *msg);
/* Lists the location, and sets *id to its newest history, or to 0. Blocks. */
int uploader_newest_history(const struct node_backup_config *config,
                            uint64_t *id, struct errmsg *msg);
/* Called once the WAL is open. `wal_dir` must outlive the uploader's jobs. */
void uploader_start(struct uploader *uploader, const char *wal_dir);
/* Called after each batch of applied entries. */
void uploader_note_applied(struct uploader *uploader);
/* Called on every tick. */
void uploader_check(struct uploader *uploader, uint64_t now_ns);
/* On the leader, asks for a base at or after this index that is not the one with this time,
 * and for an audit. */
void uploader_request_base(struct uploader *uploader, uint64_t index,
                           uint64_t replaced_ms);
/* On the leader, returns whether its latest audit has succeeded and needs no base. */
bool uploader_is_restorable(const struct uploader *uploader);
/* Called after engine_stop. The engine does not close until the pending entries are
 * shipped or a short deadline has passed. */
void uploader_stop(struct uploader *uploader);
void uploader_close(struct uploader *uploader);

#endif
