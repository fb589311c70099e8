/* Declares how a restored store becomes the data directory of a new member. */
#ifndef CHORAD_CMD_RESTORE_H
#define CHORAD_CMD_RESTORE_H

#include "cmd/offline.h"

struct cluster_list;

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
    const struct cluster_list *members; /* input: those of the new cluster */
};

/* Lets a caller of snapshot_restore or backup_restore change the result. */
struct restore_hook {
    /* Called once `store` has its new members, before the other edits are applied. */
    int (*edit)(void *arg, struct store *store, struct restore_edits *edits,
                struct errmsg *msg);
    void *arg;
    uint64_t
        history; /* the default for --history if the backup has it; 0: none */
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

    uint64_t bump_revision;
    bool skip_hash_check;
    bool progress;                   /* as for tool_progress_meter */
    const struct restore_hook *hook; /* may be NULL */
};

/* Returns the request that the flags of a restore command describe. */
struct restore_request restore_request_of(const struct options *options,
                                          const char *from);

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

/* Prints the store's revocations, and that later ones are lost, if it has authentication. */
void restore_warn_of_later_revocations(struct store *store);

/* --data-dir, or its default. The caller frees it. */
char *restore_data_dir(const struct restore_request *request);

/* Ends a line of standard output with the flags that start the restored member. */
void restore_print_start(const struct restore_request *request);

/* Creates the data directory for the member that the request describes. After an error,
 * there is no directory from which that member could start with partial data. */
int restore_member(const struct restore_request *request,
                   const struct restore_source *source, struct errmsg *msg);

#endif
