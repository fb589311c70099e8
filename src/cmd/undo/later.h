/* Keeps "chorad undo --until-revision" from restoring a key that has changed later.
 *
 * A key that is missing at the until revision and now can only have changed in between if it
 * was deleted again. So it is enough to search the later deletes:
 *
 *   in the store    by a watch from the until revision on. It covers only the ranges of missing
 *                   keys, so the writes of existing keys, such as heartbeats, are not sent.
 *   in the backup   if the watch reports that those revisions are compacted. The backup is
 *                   replayed once, and the watch then starts where it ends.
 *
 * The watch stays open during a batch, and catches up before each transaction. No guard can
 * detect a key that is created and deleted between those two requests. */
#ifndef CHORAD_CMD_UNDO_LATER_H
#define CHORAD_CMD_UNDO_LATER_H

#include "choose.h"
#include "internal.h"

/* The search for one batch. The caller sets the first three fields. */
struct undo_watch {
    const struct undo_cluster *cluster;
    struct undo_change *changes; /* that are not applied yet, in key order */
    size_t count;
    /* The deletes up to this revision have been marked in `changes`. 0: none yet. */
    int64_t revision;
    int64_t compact_revision; /* after ERR_COMPACTED */
    struct client_stream *stream;
};

/* Turns the key's UNDO_RESTORE, if it has one, into UNDO_CHANGED_SINCE. */
void undo_watch_mark(struct undo_watch *watch, struct bytes key);
/* Marks the deletes after watch->revision, at least up to `revision`. An error closes the
 * stream, and the next call opens another. */
int undo_watch_catch_up(struct undo_watch *watch, int64_t revision,
                        struct errmsg *msg);
void undo_watch_close(struct undo_watch *watch);

/* The state of a run. The caller sets `choice`, and closes `backup_deletes`. */
struct undo_later {
    struct undo_choice *choice;
    struct undo_source *backup_deletes; /* NULL until it is needed */
    int64_t backup_revision;            /* up to which it has them */
    struct errmsg failure; /* why no further key can be checked, or "" */
};

/* Checks the watch's first `count` changes. Each UNDO_RESTORE among them stays only if the key
 * has no later change, and otherwise becomes UNDO_CHANGED_SINCE or UNDO_UNCHECKED. Fails only
 * if the cluster cannot be read at all. */
int undo_later_check(struct undo_later *later, struct undo_watch *watch,
                     size_t count, struct errmsg *msg);

#endif
