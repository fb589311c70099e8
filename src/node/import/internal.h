/* Declares the types and functions that the files of src/node/import share.
 *
 * import.c      decides whether to import, and runs the steps
 * database.c    selects the database to import
 * convert.c     converts the database into a store
 * etcd_return.c  detects that etcd has run since the import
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

/* ---- convert.c ---- */

/* Builds the store in `dir`. ERR_NO_SPACE if it does not fit the quota. */
int import_convert(const struct import_config *config,
                   const struct database *db, const char *dir,
                   const struct wal_contents *log, struct errmsg *msg);

/* ---- note.c ---- */

/* The record of the etcd database that belongs to this directory. */
struct import_note {
    bool exists;
    uint64_t index;      /* of the database's last entry */
    uint64_t file_bytes; /* 0: not recorded */
    uint64_t txid;       /* of bbolt's last transaction; 0: not recorded */
};

int import_note_read(const char *data_dir, struct import_note *note,
                     struct errmsg *msg);
/* Durably records etcd's database, and the size of its file. */
int import_note_write(const char *data_dir, const struct snapshot_info *info,
                      uint64_t file_bytes, struct errmsg *msg);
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
/* Returns whether any database has been imported in this directory. */
bool leftover_was_imported(const char *data_dir, const struct leftover *db);
/* Returns whether the file has data, and is not in the state that the note records. */
bool leftover_has_changed(const struct leftover *db);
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

/* Returns the path of `name`, or of "<name>.N" if that is taken. */
struct data_path unused_path(const char *data_dir, const char *name);

/* ---- etcd_return.c ---- */

/* Returns whether etcd has run since the import. `log` is not read unless
 * leftover_has_changed. */
bool etcd_has_returned(const char *data_dir, const struct leftover *db,
                       const struct wal_contents *log);
/* Renames the store to kv.stale, and resets what chorad has recorded about the cluster. */
int set_store_aside(const struct import_config *config, uint64_t member_id,
                    struct errmsg *msg);

/* ---- frozen.c ---- */

/* Renames db.frozen to db, unless that exists. */
void import_reveal_database(const char *data_dir);

#endif
