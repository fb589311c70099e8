/* Gives "chorad undo" the times and the compacted revisions that only a
 * continuous backup has. */
#ifndef CHORAD_CMD_UNDO_FROM_BACKUP_H
#define CHORAD_CMD_UNDO_FROM_BACKUP_H

#include "chorad/undo.h"
#include "cmd/backup.h"

struct undo_time {
    uint64_t time_ms;
    uint64_t now_ms;
    uint64_t skew_ms;          /* between this machine and the leader */
    uint64_t cluster_revision; /* read after `time_ms` */
    /* Results. */
    struct backup_mark mark; /* the last one up to the time */
    /* The writes after the mark and up to this revision share the next mark, and may be
     * slightly older than the time. 0: none. */
    uint64_t near_revision;
};

/* Fails unless the backup shows which revision was current at the time. It reads at most
 * one segment, and needs no private key. */
int undo_backup_find_time(const struct backup_location *location,
                          struct undo_time *query, struct errmsg *msg);

/* Replays the backup in $TMPDIR and keeps the keys under the prefix in an
 * unlinked file there. */
int undo_backup_open(struct backup_location *location, struct bytes prefix,
                     int64_t revision, struct undo_source **out,
                     struct errmsg *msg);

/* The same for the keys under the prefix that were deleted after *revision, in the order of
 * their deletion. Advances *revision to the backup's end, or to its next gap. Fails without a
 * replay if that is before `needed_revision`. */
int undo_backup_open_deletes(struct backup_location *location,
                             struct bytes prefix, int64_t *revision,
                             int64_t needed_revision, struct undo_source **out,
                             struct errmsg *msg);

/* Returns a source from these functions to its first key. */
void undo_backup_rewind(struct undo_source *source);

#endif
