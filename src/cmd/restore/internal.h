/* Declares what the files of the two restore commands share. */
#ifndef CHORAD_CMD_RESTORE_INTERNAL_H
#define CHORAD_CMD_RESTORE_INTERNAL_H

#include "chorad/cluster.h"
#include "cmd/member_settings.h"
#include "cmd/replacement.h"
#include "cmd/restore_commands.h"

/* ---- job.c ---- */

#define RESTORE_MEMBER_HELP                                                    \
    "In a member's environment, chorad takes the flags that are left out "     \
    "from\n"                                                                   \
    "that member's settings. If those have --auto-rejoin, omit "               \
    "--initial-cluster:\n"                                                     \
    "stop all members, restore only one, and start all. Each member moves "    \
    "its\n"                                                                    \
    "old data to before-restore-TIME."

struct new_member_options {
    struct data_dirs dirs;
    struct flag_text name;
    struct flag_text initial_cluster;
    struct flag_text initial_cluster_token;
    struct flag_text peer_urls;
    bool drop_unlisted_members;
};

extern const struct flag new_member_flags[];
#define NEW_MEMBER_FLAGS(options, field)                                       \
    FLAGS_SHARED(new_member_flags, struct new_member_options, options, field)
extern const struct flag etcdutl_map_size_flag[];
#define ETCDUTL_MAP_SIZE_FLAG FLAGS_SHARED_IGNORED(etcdutl_map_size_flag)

struct restore_job {
    const struct new_member_options *options;
    /* In a restore for a member, its URL is the member's own location. */
    struct backup_options backup;
    struct restore_request request;
    const struct backup_target *target;   /* NULL: the source is a snapshot */
    const struct member_settings *member; /* NULL: only the flags count */
    FILE *out;                            /* for the result in words */
};

/* Calls `run`. Unless the restore acts for a member, this goes through image_run_command. */
int restore_run_command(int (*run)(const struct invocation *call),
                        const struct invocation *call,
                        struct new_member_options *options);

/* Returns the job that the options describe. The caller adds the source to its request. */
struct restore_job restore_job_of(const struct new_member_options *options,
                                  const struct backup_options *backup,
                                  const struct member_settings *member);
/* Whether the other members will join this one, instead of being restored too. */
bool restore_replaces_cluster(const struct restore_job *job);
/* Returns an `enum exit_code`. */
int restore_run_job(struct restore_job *job);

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
