/* Declares what the files of the two restore commands share. */
#ifndef CHORAD_CMD_RESTORE_INTERNAL_H
#define CHORAD_CMD_RESTORE_INTERNAL_H

#include "chorad/cluster.h"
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

/* ---- unlisted.c ---- */

/* Both add to `unlisted` the members that the settings lack, and print them. */

/* Reads the member's old store, which must not be locked. ERR_INVALID if it has such members,
 * unless --drop-unlisted-members is given. */
int restore_check_old_members(const struct restore_job *job,
                              struct cluster_list *unlisted,
                              struct errmsg *msg);
/* Ignores a source that lacks this member, because that is another cluster's. */
void restore_note_source_members(const struct restore_job *job,
                                 struct cluster_list *source,
                                 struct cluster_list *unlisted);

/* ---- probe.c ---- */

enum peer_state {
    PEER_STOPPED, /* no connection, or a proxy's status 502 to 504 */
    PEER_CLOSES,  /* without a byte, as a TCP proxy does for a stopped member */
    PEER_SILENT,  /* until the timeout, as a frozen or starting member is */
    PEER_RESPONDS,
};

/* Blocks for a few seconds at most. */
int restore_probe_peer(const struct url *url, enum peer_state *out,
                       struct errmsg *msg);

/* ---- stopped.c ---- */

/* ERR_BUSY if a member may be running at a peer URL of --initial-cluster or of `unlisted`. */
int restore_check_peers_stopped(const struct member_settings *member,
                                const struct cluster_list *unlisted,
                                struct errmsg *msg);
/* Keeps the member from opening its store until *fd is closed, which is -1 without a store.
 * ERR_BUSY if it is running. */
int restore_lock_old_store(const struct member_settings *member, int *fd,
                           struct errmsg *msg);

#endif
