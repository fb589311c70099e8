/* Restores the data of a managed cluster, for `cluster restore` and `cluster init --from`.
 *
 * One host restores the source and becomes the only voter of a new cluster. The other
 * hosts join it as learners, so they cannot differ from it. Every host gets a new identity,
 * and all identities in the source are revoked: the source cannot show which hosts were
 * removed after it was taken. former_peers.h has the rule that prevents a second cluster.
 *
 * The data directory, and likewise a WAL directory, can have these entries:
 *
 *   restoring/new/          the new data, built while the old member still runs
 *   before-restore-TIME/    the old data; aside.c describes its move
 *
 * The file `restored-revision` in the cluster directory outlasts the data. It holds the
 * revision at which this host entered a restored cluster. */
#ifndef CHORAD_CMD_CLUSTER_RESTORE_INTERNAL_H
#define CHORAD_CMD_CLUSTER_RESTORE_INTERNAL_H

#include "cmd/cluster/host.h"
#include "cmd/cluster/restore.h"

#include "chorad/data_dir.h"
#include "chorad/store.h"
#include "cmd/replacement.h"
#include "server/former_peers.h"

#define RESTORE_REVISION "restored-revision"
#define RESTORE_NEW_DATA "restoring"

struct host_restore {
    const struct site *site;
    struct new_host *new;
    /* source.backup.url is the location to which this host backs up, if any. */
    struct host_restore_options options;
    const char *wal_dir; /* NULL: the WAL is in the data directory */
    const char *quota;   /* --quota-backend-bytes of the member, or NULL */
    /* restore_read_old sets its fields about the old cluster, and restore_build its results. */
    struct replacement next;

    /* The host's copy of the records (credentials.h); empty for `init --from`. */
    struct buf revocations;

    /* Set by restore_build. */
    int build_fds[2]; /* RESTORE_NEW_DATA and RESTORE_NEW_WAL; 0: not open */
    bool had_authentication;

    /* Set by restore_hold_details. */
    FILE *real_stdout; /* NULL: the output is not held */
    char *details;
    size_t details_len;
};

/* ---- settings.c ---- */

/* Fills in the S3 flags that were not given, and exports the proxy variables and, unless
 * the caller has credentials, AWS_*. `o` borrows from `settings`. */
void restore_take_s3_settings(const struct env_list *settings,
                              struct backup_options *o);
/* Adds the variables of the host's settings file. */
int restore_read_settings(const struct site *site, struct env_list *settings,
                          struct errmsg *msg);
/* Takes the address, the WAL directory, the quota and the backup location from the host's
 * variables, which must outlive `r`. */
int restore_take_settings(struct host_restore *r,
                          const struct env_list *settings, struct errmsg *msg);

/* ---- old.c ---- */

bool restore_member_is_running(const struct host_restore *r);
/* Reads what the running member or its files report. They may be missing or damaged. */
void restore_read_old(struct host_restore *r);
/* Adds the host's copy of the records, and what its stopped member's store knows. Call it after
 * site_enter. */
void restore_read_old_access(const struct host_restore *r,
                             struct restore_later *later);
/* Returns the member's revision, or 0 if it has no keys or cannot be read. Call it after
 * site_enter. */
uint64_t restore_read_revision(const struct host_restore *r);
/* Fails if the cluster at `target` has no quorum, or lists this host's name or URL for a
 * member that has run. Sets *is_listed if it has any member at that URL. Sets r->next.revision.
 * Unless this is a dry run, it passes this host's revocations on to that cluster. */
int restore_check_target(struct host_restore *r,
                         const struct managed_token *target, bool *is_listed,
                         struct errmsg *msg);

/* ---- build.c ---- */

/* Checks that the flags fit the kind of `source`, which may be NULL. */
int restore_check_flags(const struct host_restore_options *options,
                        const char *source, struct errmsg *msg);
/* Verifies the source and builds the new data. Changes nothing else. */
int restore_build(struct host_restore *r, const char *source,
                  struct errmsg *msg);

/* ---- report.c ---- */

/* Collects what the steps of a restore print on stdout, so that the result can precede it. */
void restore_hold_details(struct host_restore *r);
/* Lets later output pass again. Idempotent. */
void restore_release_stdout(struct host_restore *r);
/* Releases stdout, and prints the collected text under a heading. */
void restore_print_details(struct host_restore *r);
/* Prints the new revision, and the state of authentication and of the backup. */
void restore_report(const struct host_restore *r);
/* Names the settings of a rebuilt cluster that may differ from the lost cluster's. */
void restore_report_settings(const struct new_host *new);

/* ---- auth.c ---- */

/* Revokes all hosts in a restored store, makes root and `identity` administrators, and
 * enables authentication. Adds the revocations and the records of certificates that the list
 * `known` has, and prints the revocations. */
int restore_secure_store(struct store *store, const char *identity,
                         struct bytes known, bool *was_enabled,
                         struct errmsg *msg);
/* Adds those records to a running cluster. */
int restore_pass_revocations(struct admin *admin, struct bytes known,
                             struct errmsg *msg);

/* ---- files.c ---- */

/* Creates the data and WAL directories, and removes unfinished new data. */
int restore_prepare_dirs(struct host_restore *r, struct errmsg *msg);
/* Creates the directories for the new data and, if it is separate, its WAL. Only root can
 * change them. */
int restore_open_new(struct host_restore *r, struct errmsg *msg);
/* Returns the path of such a directory. The member's user cannot redirect it. */
struct data_path restore_new_path(int fd);
void restore_discard_new(struct host_restore *r);
/* Fails if the new data must be copied to another disk, and does not fit there. */
int restore_check_space(const struct host_restore *r, struct errmsg *msg);
/* Replaces the stopped member's data with the new data. */
int restore_install(struct host_restore *r, struct errmsg *msg);

/* ---- aside.c; call these after site_enter ---- */

/* Refuses a layout that cannot work. Unless this is a dry run, it then finishes the move of
 * an interrupted restore. */
int restore_check_layout(const struct host_restore *r, struct errmsg *msg);
/* Records the revision, empties the peers file, moves the stopped member's data aside, and
 * prints where. */
int restore_move_aside(const struct host_restore *r, struct errmsg *msg);
/* Names every directory with data from before a restore. */
void restore_name_old_data(const struct host_restore *r, FILE *out);

#endif
