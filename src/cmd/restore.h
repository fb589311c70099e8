/* Declares how a restored store becomes the data directory of a new member. */
#ifndef CHORAD_CMD_RESTORE_H
#define CHORAD_CMD_RESTORE_H

#include "chorad/base/env_file.h"
#include "chorad/cluster.h"
#include "cmd/offline.h"

#include <stdio.h>

struct auth;
struct json_object;

/* What hosts and backups know about access after the restored point. Zeroed memory is empty. */
struct restore_later {
    struct buf records;   /* a list as in credentials.h */
    struct buf histories; /* the uint64_t IDs of those that were looked at */
    struct buf checked;   /* names the sources of `records`, for the operator */
    struct buf unchecked; /* whole lines that name what could not be read */
    /* The users of the latest state that had authentication, with their password hashes. */
    struct env_list passwords;
    uint64_t auth_revision; /* of that state, or 0 */
    bool is_dry_run;        /* input: the end of a backup is not replayed */
};

/* What changes in the restored state, besides the membership. */
struct restore_edits {
    /* The new revision, relative to the newest record or absolute. All earlier
     * revisions are compacted. Both 0: the revision stays. */
    uint64_t bump_by;
    uint64_t bump_to;
    bool clear_alarms;
    uint64_t etcd_bytes; /* the size of the source if etcd wrote it, or 0 */
    uint64_t origin; /* see identity.h; 0: the member derives it at startup */
    uint64_t parent; /* these three as in identity.h */
    uint64_t parent_index;
    uint64_t backup_url;
    /* As in identity.h. If it is set, no other member is restored. */
    uint64_t restored_ms;
    const struct cluster_list *members; /* input: those of the new cluster */
    struct cluster_list source_members; /* input for a hook */
    struct restore_later *later; /* NULL: the source knows nothing later */
};

/* Lets a caller of snapshot_restore or backup_restore change the result. */
struct restore_hook {
    /* Called once `store` has its new members, before the other edits are applied. */
    int (*edit)(void *arg, struct store *store, struct restore_edits *edits,
                struct errmsg *msg);
    /* Called once the data directory is complete, before the result is printed. May be NULL. */
    int (*install)(void *arg, struct errmsg *msg);
    void *arg;
    uint64_t
        history; /* the default for --history if the backup has it; 0: none */
    /* backup_restore adds to it. The hook must keep the records, and warn. */
    struct restore_later *later;
};

/* What to restore, and for which member. All pointers are borrowed. */
struct restore_request {
    const char *from; /* a path, or a backup's URL */
    /* The host's own directories. If `from` is the store in the first, its WAL is in the
     * second. host_wal_dir is NULL if there is no separate WAL directory. */
    const char *host_data_dir;
    const char *host_wal_dir;
    /* These have the meaning of the server's flags. The directories may be NULL. */
    const char *name;
    const char *initial_cluster;
    const char *initial_cluster_token;
    const char *initial_advertise_peer_urls;
    const char *data_dir;
    const char *wal_dir;

    /* Flags that the restores of the other members need too, or NULL. */
    const char *shared_flags;
    /* If it is not NULL, backup_restore adds its result to this object, and prints none. */
    struct json_object *report;

    uint64_t bump_revision;
    bool is_bump_given; /* otherwise a backup's restore chooses the revision */
    bool skip_hash_check;
    bool progress;                   /* as for tool_progress_meter */
    const struct restore_hook *hook; /* may be NULL */
};

struct restore_source {
    /* Checks the source before anything is written. */
    int (*check)(void *arg, struct errmsg *msg);
    /* Builds a durable, closed store in <dir>/kv. */
    int (*build)(void *arg, const char *dir, struct restore_edits *edits,
                 struct errmsg *msg);
    void *arg;
};

/* Finds the revision of the newest record. It is 0 if there is none. */
int restore_newest_revision(struct store *store, int64_t *out,
                            struct errmsg *msg);

/* Copies the store's members into *out, which the caller closes. */
int restore_read_members(struct store *store, struct cluster_list *out,
                         struct errmsg *msg);

/* ---- access ---- */

/* Appends the revocations and the records of certificates to a list as in credentials.h. */
void restore_list_records(struct auth *auth, struct buf *list);
/* Keeps the users of a later state, unless a state after it is known. */
void restore_later_add_users(struct restore_later *later, struct auth *auth);
void restore_later_close(struct restore_later *later);

/* Prints the source's revocations, and which later withdrawals may be lost. Call it before any
 * record is added. If `later` is NULL, a store without users and revocations prints nothing. */
void restore_warn_of_access(struct store *store,
                            const struct restore_later *later);
/* Opens the users and roles of a restored store for changes. The caller closes them with
 * auth_close. */
int restore_open_auth(struct store *store, struct auth **out,
                      struct errmsg *msg);
/* Stores the revocations of the list `known` that `auth` lacks, locks their users' passwords, and
 * appends them to the list `added`. The same arguments leave the same bytes in the store. */
int restore_keep_records(struct auth *auth, struct bytes known,
                         bool keeps_certificates, struct buf *added);
/* Prints one role of `added`. */
void restore_print_kept(FILE *out, struct bytes role);
/* Appends to the list `safe` the records of `known` that `auth` lacks, except the revocations that
 * could lock out a member or the last administrator. Prints how to repeat each of those. */
void restore_choose_safe(struct auth *auth, struct bytes known,
                         struct buf *safe);
/* Keeps and prints the safe revocations of edits->later. The origin then depends on what was added. */
int restore_keep_later(struct store *store, struct restore_edits *edits,
                       struct errmsg *msg);

/* ---- the member ---- */

/* --data-dir, or its default. The caller frees it. */
char *restore_data_dir(const struct restore_request *request);

/* Ends a line of standard output with the flags that start the restored member. */
void restore_print_start(const struct restore_request *request);

/* Creates the data directory for the member that the request describes. After an error,
 * there is no directory from which that member could start with partial data. */
int restore_member(const struct restore_request *request,
                   const struct restore_source *source, struct errmsg *msg);

#endif
