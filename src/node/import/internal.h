/* Declares the types and functions that the files of src/node/import share.
 *
 * import.c      decides whether to import, and runs the steps
 * database.c    selects the database to import
 * convert.c     converts the database into a store
 * history.c     rebuilds the membership at its last index, for etcd up to 3.5
 * snap_file.c   decodes .snap files
 * v2_store.c    decodes the v2 store that they contain
 * membership.c  applies WAL entries to a list of members
 * note.c        writes README.chorad into the data directory */
#ifndef CHORAD_IMPORT_INTERNAL_H
#define CHORAD_IMPORT_INTERNAL_H

#include "chorad/cluster.h"
#include "chorad/data_dir.h"
#include "chorad/import.h"
#include "chorad/snapshot.h"
#include "chorad/wal.h"

/* ---- database.c ---- */

struct database {
    char *path; /* NULL: there is nothing to import */
    int fd;
    struct snapshot_info info;
    bool received; /* a .snap.db */
};

/* Opens a database that reaches the start of the WAL, and locks it against
 * etcd. Uses etcd's own database if `own` is set and it is recent enough,
 * otherwise a snapshot from the leader. Close `db` even after an error. */
int import_db_open(struct database *db, const struct import_config *config,
                   bool own, const struct wal_contents *log,
                   struct errmsg *msg);
void import_db_close(struct database *db);

/* Returns the index of the last entry that the database has applied, or 0 if it
 * cannot be read. */
uint64_t import_db_index(const char *path);

/* Sets *unused if etcd's own database is empty, as after a failed first
 * startup. There is then nothing to import. Fails if the database is damaged or
 * locked by etcd. */
int import_db_unused(const struct import_config *config, bool *unused,
                     struct errmsg *msg);

/* Returns whether there is a .snap.db file, a snapshot from the leader. */
bool import_db_received(const struct import_config *config);

/* ---- membership.c ---- */

struct membership {
    struct cluster_member *members;
    size_t n;
    uint64_t *removed;
    size_t n_removed;
    char *version; /* the cluster version; NULL if unknown */
};

void membership_close(struct membership *m);
struct cluster_member *membership_find(const struct membership *m, uint64_t id);
/* Returns the member with that id, and adds it first if it is missing. */
struct cluster_member *membership_make(struct membership *m, uint64_t id);
void membership_remove(struct membership *m, uint64_t id);
void membership_set_version(struct membership *m, struct bytes version);

/* Applies the entry to the membership by etcd's rules, and skips a change that
 * etcd would reject. ERR_CORRUPT. */
int membership_apply(struct membership *m, const struct raft_entry *entry);

/* ---- v2_store.c ---- */

/* Reads the members out of the JSON of a v2 store. ERR_CORRUPT;
 * ERR_UNSUPPORTED: it holds keys of the v2 API. */
int v2_store_read(struct bytes json, struct membership *m, struct errmsg *msg);

/* ---- snap_file.c ---- */

/* Decodes a .snap file. *v2_store borrows from `file`. ERR_CORRUPT. */
int snap_file_read(struct bytes file, uint64_t *index, uint64_t *term,
                   struct bytes *v2_store);

/* ---- history.c ---- */

/* Rebuilds the membership at entry `index` from the .snap file at the start of
 * the WAL and the entries after it. With `older`, it falls back to earlier
 * files that the WAL has a record of. ERR_NOTFOUND: there is no such file.
 * ERR_UNSUPPORTED: the file holds keys of the v2 API. */
int import_history(const struct import_config *config,
                   const struct wal_contents *log, uint64_t index, bool older,
                   struct membership *m, struct errmsg *msg);

/* ---- convert.c ---- */

/* Builds the store in `dir`. Unless it is NULL, `history` replaces the
 * database's membership. */
int import_convert(const struct database *db, const char *dir,
                   const struct wal_contents *log,
                   const struct membership *history, struct errmsg *msg);

/* ---- note.c ---- */

/* Reports, in the server log and in README.chorad, that etcd's database at
 * `path` is no longer updated. Writes the file if it is missing, or if `taken`
 * (the database was imported at this startup). A failed write only logs a
 * warning. Does nothing for an empty database. */
void import_note(const struct import_config *config, const char *path,
                 bool taken);

#endif
