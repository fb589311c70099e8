/* Decides what etcd's files in member/snap mean beside chorad's store, and which of the
 * two has the current data. Members and commands share these rules. Unless a function is
 * marked as pure or only builds a path, it blocks on the disk.
 *
 * Terms
 *
 *   leftover  etcd's own database. After an import, it is renamed twice:
 *
 *               db -- after a minute --> db.frozen -- etcd cannot return --> db.stale
 *
 *   received  A database that a leader has sent, named <index>.snap.db.
 *   note      member/imported, which records the state of the leftover at the import.
 *   foreign   A file in the leftover's place that the store did not come from.
 *
 * Invariants
 *
 * 1. No database is written to, and only an empty one is deleted.
 * 2. A running member never renames a foreign file. The next startup reports it.
 * 3. The leftover is named db.stale before any change that keeps etcd from starting
 *    correctly on the directory, and not earlier (etcd_return.c). */
#ifndef CHORAD_ETCD_FILES_H
#define CHORAD_ETCD_FILES_H

#include "chorad/cluster.h"
#include "chorad/data_dir.h"
#include "chorad/snapshot.h"
#include "chorad/wal.h"

/* ---- names.c ---- */

/* Return the path of a .snap file or of a received database. The caller frees it. */
char *etcd_files_snap_path(const char *snap_dir, struct wal_position snapshot);
char *etcd_files_received_path(const char *data_dir, uint64_t index);
/* Finds out whether there is a received database. Fails if the directory cannot be read. */
int etcd_files_find_received(const char *data_dir, bool *found,
                             struct errmsg *msg);
/* Finds the .snap file with the highest index below `before`, and zeroes *best if there is
 * none. Fails if the directory cannot be read. */
int etcd_files_find_snap(const char *snap_dir, uint64_t before,
                         struct wal_position *best, struct errmsg *msg);
/* Returns the path of `name`, or of "<name>.N" if that is taken. */
struct data_path etcd_files_unused_path(const char *data_dir, const char *name);

/* ---- note.c ---- */

/* The record of the etcd database that belongs to this directory. */
struct import_note {
    bool exists;
    uint64_t index;      /* of the database's last entry */
    uint64_t file_bytes; /* 0: not recorded */
    uint64_t txid;       /* of bbolt's last transaction; 0: not recorded */
};

/* Durably records etcd's database, and the size of its file. */
int import_note_write(const char *data_dir, const struct snapshot_info *info,
                      uint64_t file_bytes, struct errmsg *msg);

/* ---- classify.c ---- */

/* The first that exists of member/snap/db, db.frozen and a db.stale that the note describes.
 * The last is of no use to etcd, but a lost store can still be rebuilt from it. */
struct leftover {
    char name[32]; /* within the data directory */
    bool exists;
    bool is_stale;
    bool is_empty;
    bool is_readable;
    bool is_snapshot; /* it has a checksum, and the note is of another file */
    bool
        is_failed_rebuild; /* etcd has begun it from the WAL, beside db.stale */
    uint64_t file_bytes;
    struct snapshot_info info; /* zeroed unless it is readable */
    struct import_note note;
    bool was_imported; /* any database, in this directory */
    bool has_snap_readme;
};

int leftover_read(const char *data_dir, struct leftover *db,
                  struct errmsg *msg);
/* Pure. Returns whether the file has data, and is not in the state that the note records. */
bool leftover_has_changed(const struct leftover *db);
/* Pure. Returns whether the file is a saved snapshot, is older than the imported database,
 * or has appeared since the last startup and ends at or before `store_index` (0: unknown). */
bool leftover_is_foreign(const struct leftover *db, uint64_t store_index);
/* Returns ERR_EXISTS, with the error for such a file. */
int leftover_refuse(const char *data_dir, struct errmsg *msg);

/* ---- accept.c ---- */

/* Updates the note and README.chorad for a file that is not foreign. `version` is
 * chorad's, and `imported` is set if this startup has imported a database. */
void leftover_accept(const char *data_dir, const char *version,
                     const struct leftover *db, bool imported);

/* ---- frozen.c ---- */

/* Logs a warning if etcd's database still has its name. */
void leftover_warn_if_frozen(const char *data_dir);
/* Renames etcd's database to db.frozen. Blocks, and logs failures. */
void leftover_hide(const char *data_dir);
/* Renames db.frozen to db, unless that exists. */
void leftover_reveal(const char *data_dir);

/* ---- stale_database.c ---- */

/* Durably renames etcd's database to db.stale, unless that is done already. Call it before a
 * change that etcd cannot follow, and that no etcd_return watches. `reason` is logged, and so
 * are failures. Returns false after a failure. */
bool etcd_return_end(const char *data_dir, const char *reason);

/* Removes an empty database, and the note if no database is left that reaches `wal_start`, the
 * index of the WAL's newest durable snapshot record. Call it after import_run, with the WAL
 * locked. Failures are logged, and the next call tries again. */
void import_retire(const char *data_dir, uint64_t wal_start);

/* ERR_INVALID if the file is etcd's database in a directory that chorad has taken over,
 * unless the store there is known to be no newer. */
int etcd_file_check_current(const char *path, struct errmsg *msg);

/* ---- etcd_return.c ---- */

/* What etcd needs in order to start on the directory again. */
struct etcd_return {
    const char *data_dir;
    _Atomic bool is_possible;
    uint64_t applied; /* the last entry of the database that etcd would use */
    /* etcd starts at the WAL's newest snapshot record, so none may follow `applied`. */
    bool uses_newest_record;
    uint64_t wal_start; /* otherwise it reads the WAL from here */
    struct cluster_semver
        release; /* the highest cluster version that it accepts */
};

struct etcd_return_wal {
    struct wal *wal;
    const char *dir;
    uint64_t newest_record; /* the index of its newest snapshot record */
};

/* Renames etcd's database now if etcd cannot return, and otherwise observes the WAL in order to
 * do so in time. Call it after import_run, and before another thread uses the WAL. `watch` and
 * `data_dir` must outlive the WAL. */
void etcd_return_watch(struct etcd_return *watch, const char *data_dir,
                       const struct etcd_return_wal *wal);

/* ---- stale_store.c ---- */

/* Returns whether etcd has run since the import. `log` is not read unless
 * leftover_has_changed. */
bool etcd_has_returned(const char *data_dir, const struct leftover *db,
                       const struct wal_contents *log);

/* Returns whether etcd has run in the directory since the import, so that the store is out
 * of date whatever its index. `wal_dir` may be NULL for the default. If the WAL cannot
 * be read, a database with another index is enough. */
bool import_is_superseded(const char *data_dir, const char *wal_dir);

/* ERR_INVALID, with the remedy, if etcd has run since the import. `wal_dir` may be NULL
 * for the default. */
int snap_dir_check_imported(const char *snap_dir, const char *wal_dir,
                            struct errmsg *msg);
/* The same, or if a database in `snap_dir` or kv.new has applied entries after `index`, as after
 * an interrupted installation of a snapshot. `snap_dir` may be NULL. */
int snap_dir_check_older(const char *snap_dir, const char *wal_dir,
                         uint64_t index, struct errmsg *msg);

/* ---- snap_dir.c ---- */

/* Sets *is_removed if an operator has removed member/snap. Otherwise creates it if it is
 * missing. */
int snap_dir_find(const char *data_dir, bool *is_removed, struct errmsg *msg);
/* For a member with data whose `dir` was removed. ERR_NOTFOUND if another voter can
 * replace that data; otherwise only logs a warning. */
int snap_dir_report_removed(const char *dir, bool has_other_voter,
                            struct errmsg *msg);
/* Creates member/snap with its README. Only logs a failure. */
void snap_dir_mark(const char *data_dir);
/* Returns `err`, the failure to open `path`. If that is member/snap/db in chorad's data
 * directory, `msg` names what to use instead. */
int snap_dir_explain_missing(const char *path, int err, struct errmsg *msg);

#endif
