/* Declares what the files of the two restore commands share. */
#ifndef CHORAD_CMD_RESTORE_INTERNAL_H
#define CHORAD_CMD_RESTORE_INTERNAL_H

#include "cmd/member_settings.h"
#include "cmd/replacement.h"

struct restore_job {
    /* In a restore for a member, backup.url is the member's own location. */
    struct options options;
    struct restore_request request;
    const struct backup_target *target;   /* NULL: the source is a snapshot */
    const struct member_settings *member; /* NULL: only the flags count */
    FILE *out;                            /* for the result in words */
};

/* ---- whole_cluster.c ---- */

/* Replaces the member's data with restored data that the other members will take over. */
int restore_whole_cluster(const struct restore_job *job, struct errmsg *msg);

/* ---- stopped.c ---- */

/* ERR_BUSY if a peer URL of the member's --initial-cluster accepts a connection. */
int restore_check_peers_stopped(const struct member_settings *member,
                                struct errmsg *msg);
/* Keeps the member from opening its store until *fd is closed, which is -1 without a store.
 * ERR_BUSY if it is running. */
int restore_lock_old_store(const struct member_settings *member, int *fd,
                           struct errmsg *msg);

#endif
