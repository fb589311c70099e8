/* Declares the types and functions that the files of src/node/import share.
 *
 * import.c      decides whether to import, and runs the steps
 * database.c    selects the database to import
 * convert.c     converts the database into a store
 * history.c     rebuilds the membership at its last index, for etcd up to 3.5
 * snap_file.c   decodes .snap files
 * v2_store.c    decodes the v2 store that they contain
 * membership.c  applies WAL entries to a list of members
 * note.c        writes and reads README.chorad and member/imported
 * leftover.c    identifies and renames etcd's database beside a store
 * frozen.c      hides that database from backup jobs */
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

/* Returns whether there is a snapshot from the leader for that index. */
bool import_db_received_at(const char *data_dir, uint64_t index);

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
 * database's membership. ERR_NO_SPACE if the store does not fit `quota_bytes`. */
int import_convert(const struct database *db, const char *dir,
                   const struct wal_contents *log,
                   const struct membership *history, uint64_t quota_bytes,
                   struct errmsg *msg);

/* ---- note.c ---- */

/* The record of the etcd database that belongs to this directory. */
struct import_note {
    bool exists;
    uint64_t index;      /* of the database's last entry */
    uint64_t file_bytes; /* 0: not recorded */
};

int import_note_read(const char *data_dir, struct import_note *note,
                     struct errmsg *msg);
/* Durably records that etcd's database ends at `index`, and the size of its file. */
int import_note_write(const char *data_dir, uint64_t index, uint64_t file_bytes,
                      struct errmsg *msg);
/* Removes the record, and makes README.chorad describe the renamed database. */
int import_note_end(const char *data_dir, struct errmsg *msg);
/* Writes README.chorad. A failure only logs a warning. */
void import_write_readme(const struct import_config *config,
                         const struct snapshot_info *info);

/* ---- leftover.c ---- */

/* The file member/snap/db or, without it, db.frozen. */
struct leftover {
    const char *name; /* within the data directory */
    bool exists;
    bool is_empty;
    bool is_readable;
    bool is_snapshot; /* it has a checksum, and the note is of another file */
    uint64_t file_bytes;
    struct snapshot_info info; /* zeroed unless it is readable */
    struct import_note note;
};

int leftover_read(const char *data_dir, struct leftover *db,
                  struct errmsg *msg);
/* Returns whether the file is a saved snapshot, or older than the imported database. */
bool leftover_is_foreign(const struct leftover *db);
/* Returns whether the file is an older database that has appeared since the last startup. */
bool leftover_is_copied_back(const char *data_dir, const struct leftover *db,
                             uint64_t store_index);
/* Returns ERR_EXISTS, with the error for such a file. */
int leftover_refuse(const char *data_dir, struct errmsg *msg);
/* Updates the note and README.chorad for a file that is not foreign. */
void leftover_accept(const struct import_config *config,
                     const struct leftover *db, bool imported);

/* ---- frozen.c ---- */

/* Renames db.frozen to db, unless that exists. */
void import_reveal_database(const char *data_dir);

#endif
