/* Declares what the files of src/node/import share.
 *
  * import.c      the steps, in order
 * database.c    which database is to be taken
 * convert.c     the database becomes a store
 * history.c     the membership at the database's end, for etcd up to 3.5
 * snap_file.c   .snap files
 * v2_store.c    the tree of keys in them
 * membership.c  members, and how entries of the log change them
 * note.c        the note beside the data */
#ifndef CHORAD_IMPORT_INTERNAL_H
#define CHORAD_IMPORT_INTERNAL_H

#include "chorad/cluster.h"
#include "chorad/import.h"
#include "chorad/snapshot.h"
#include "chorad/wal.h"

/* ---- database.c ---- */

struct database {
    char *path; /* NULL: there is nothing to take over */
    int fd;
    struct snapshot_info info;
    bool received; /* a .snap.db */
};

/* Opens the database that reaches to where the log begins, locked against
 * etcd: its own, if that is there and counts, or one that a leader sent. Close
 * it in any case. */
int import_db_open(struct database *db, const struct import_config *config,
                   bool own, const struct wal_contents *log,
                   struct errmsg *msg);
void import_db_close(struct database *db);

/* The last entry that etcd's own database has applied; 0 where that can't be
 * read. */
uint64_t import_db_index(const char *path);

/* Is etcd's own database one of a server that could not begin? Then there is
 * nothing to take over, whether there is a log or not. One that is damaged or
 * that etcd holds is an error. */
int import_db_unused(const struct import_config *config, bool *unused,
                     struct errmsg *msg);

/* Where etcd keeps its own; the caller's to free. */
char *import_db_path(const struct import_config *config);
/* Is there one that a leader sent? */
bool import_db_received(const struct import_config *config);

/* ---- membership.c ---- */

struct membership {
    struct cluster_member *members;
    size_t n;
    uint64_t *removed;
    size_t n_removed;
    char *version; /* the cluster's; NULL: not known */
};

void membership_close(struct membership *m);
struct cluster_member *membership_find(const struct membership *m, uint64_t id);
/* A member of that id, made if there is none. */
struct cluster_member *membership_make(struct membership *m, uint64_t id);
void membership_remove(struct membership *m, uint64_t id);
void membership_set_version(struct membership *m, struct bytes version);

/* Changes it as etcd does when it applies the entry; what etcd refuses is
 * passed over. ERR_CORRUPT. */
int membership_apply(struct membership *m, const struct raft_entry *entry);

/* ---- v2_store.c ---- */

/* Reads the members out of the JSON of a v2 store. ERR_CORRUPT;
 * ERR_UNSUPPORTED: it holds keys of the v2 API. */
int v2_store_read(struct bytes json, struct membership *m, struct errmsg *msg);

/* ---- snap_file.c ---- */

/* The v2 store in a .snap file, which is borrowed from the file's bytes.
 * ERR_CORRUPT. */
int snap_file_read(struct bytes file, uint64_t *index, uint64_t *term,
                   struct bytes *v2_store);

/* ---- history.c ---- */

/* The membership as of entry `index`, from the .snap file of where the log
 * begins, and the entries behind it; or from an `older` one that the log knows.
 * ERR_NOTFOUND: there is no such file; ERR_UNSUPPORTED: it holds keys of the v2
 * API. */
int import_history(const struct import_config *config,
                   const struct wal_contents *log, uint64_t index, bool older,
                   struct membership *m, struct errmsg *msg);

/* ---- convert.c ---- */

/* Builds the store in `dir`. `history` replaces the members that the database
 * has, if it isn't NULL. */
int import_convert(const struct database *db, const char *dir,
                   const struct wal_contents *log,
                   const struct membership *history, struct errmsg *msg);

/* ---- note.c ---- */

/* Says in the log, and in a file beside the data, that etcd's database at `path`
 * is left as it was; `taken`: at this start, so that the file is written anew.
 * Only warns where it can't; a database in which nothing is needs no word. */
void import_note(const struct import_config *config, const char *path,
                 bool taken);

#endif
