/* Declares what the restores share that restore only one member, which the others then join:
 * `cluster restore`, `cluster init --from`, and a restore for a member with --auto-rejoin. */
#ifndef CHORAD_CMD_REPLACEMENT_H
#define CHORAD_CMD_REPLACEMENT_H

#include "chorad/data_dir.h"
#include "chorad/identity.h"
#include "cmd/backup.h"
#include "cmd/restore.h"

/* The new WAL is built here, in a separate WAL directory. */
#define RESTORE_NEW_WAL "restoring-wal"

/* ---- the new data ---- */

struct replacement {
    /* Its URL is the location to which the member backs up, if any. */
    const struct backup_options *backup;
    bool replaces_cluster; /* false for `init --from` */
    bool is_bump_given;
    int64_t quota_bytes;   /* as --quota-backend-bytes */
    uint64_t old_revision; /* the highest known one of the old cluster */
    uint64_t old_history;
    struct restore_later later; /* the caller closes it */

    /* The results. */
    uint64_t source_revision;
    uint64_t revision; /* the new one; old_revision if `is_bump_given` */
    uint64_t replaced_history;
};

/* Restores a continuous backup to `target`, or a snapshot if that is NULL. The result has a
 * raised revision, a random origin and no alarms, and fits the quota. The request needs a hook,
 * which gets the later revocations as edits->later. */
int replacement_build(struct replacement *r, struct restore_request request,
                      const struct backup_target *target, struct errmsg *msg);

/* Each prints one line if it applies: how many revisions the source lacks, the new revision,
 * and where the backup continues. */
void replacement_print_dropped(const struct replacement *r, FILE *out);
void replacement_print_revision(const struct replacement *r, FILE *out);
void replacement_print_backup(const struct replacement *r, FILE *out);

/* ---- the old data, which may be missing or damaged; its member must be stopped ---- */

/* Sets *out to `dir`, or to NULL if that is NULL, empty or the default place. Refuses any other
 * place in member/. */
int replaced_find_wal_dir(const char *data_dir, const char *dir,
                          const char **out, struct errmsg *msg);
/* Zeroes *out if there is no identity. */
void replaced_read_identity(const char *data_dir, const char *wal_dir,
                            struct identity *out);
/* Returns 0 if the store has no keys or cannot be read. */
uint64_t replaced_read_revision(const char *data_dir);
/* Adds the store's revocations and users. */
void replaced_read_access(const char *data_dir, struct restore_later *later);
/* Reads the store's members, which the caller closes. There are none if it cannot be read. */
void replaced_read_members(const char *data_dir, struct cluster_list *out);
/* For struct data_old_move. */
bool replaced_is_wal_of_store(const char *wal_dir, const char *old_data);
/* Prints where data_old_move_aside has put the data. */
void replaced_print_dirs(const struct data_layout *layout, const char *wal_dir,
                         const char *name, FILE *out);

#endif
