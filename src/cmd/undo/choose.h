/* Chooses the history and the revisions of "chorad undo".
 *
 * A revision number has a meaning only within one history. The command therefore works in
 * one of two ways:
 *
 *   own       The cluster confirms that the history is its own. A revision is read from
 *             the cluster, or from that history's backup if it is compacted.
 *   foreign   --history names a history that the cluster does not confirm. The target is
 *             read only from that backup, and only missing keys are restored. */
#ifndef CHORAD_CMD_UNDO_CHOOSE_H
#define CHORAD_CMD_UNDO_CHOOSE_H

#include "from_backup.h"
#include "options.h"

/* The caller sets the first two fields, and closes `location`. */
struct undo_choice {
    const struct undo_options *options;
    const struct undo_cluster *cluster;
    int64_t start_revision;
    int64_t target_revision;
    int64_t until_revision;
    bool is_foreign;
    bool
        is_unrelated; /* foreign, and its revisions cannot be compared with the cluster's */
    uint64_t skew_ms;
    struct backup_location
        location; /* its history is NULL until it is needed */
};

int undo_choose_revisions(struct undo_choice *choice, struct errmsg *msg);

/* Opens the location and chooses the history, unless that has been done. */
int undo_choose_history(struct undo_choice *choice, struct errmsg *msg);

#endif
