/* Declares the types and functions that the files of src/ops/etcd_files share. */
#ifndef CHORAD_ETCD_FILES_INTERNAL_H
#define CHORAD_ETCD_FILES_INTERNAL_H

#include "chorad/etcd_files.h"

/* ---- names.c ---- */

enum etcd_file_kind {
    ETCD_FILE_OTHER,
    ETCD_FILE_OWN,              /* db */
    ETCD_FILE_OWN_RENAMED,      /* db.frozen, db.stale or another suffix */
    ETCD_FILE_RECEIVED,         /* <index>.snap.db */
    ETCD_FILE_RECEIVED_RENAMED, /* any other name that ends in .snap.db */
};

/* Classifies a file in member/snap by its name. */
enum etcd_file_kind etcd_file_kind(const char *name);
/* etcd_files_unused_path appends numbers below this. */
#define STALE_NAMES_MAX 100

/* ---- note.c ---- */

int import_note_read(const char *data_dir, struct import_note *note,
                     struct errmsg *msg);
/* Makes README.chorad describe the renamed database. */
int import_write_stale_readme(const char *data_dir, struct errmsg *msg);
/* Does the same, and removes the record. */
int import_note_end(const char *data_dir, struct errmsg *msg);
/* Writes README.chorad. A failure only logs a warning. */
void import_write_readme(const char *data_dir, const char *version,
                         const struct snapshot_info *info);

/* ---- classify.c ---- */

/* Reads the index and the other metadata of a bbolt file. If that fails, zeroes `info`,
 * leaves *is_empty unchanged and returns false. `is_empty` may be NULL. */
bool etcd_file_read(const char *path, struct snapshot_info *info,
                    bool *is_empty);

/* ---- stale_database.c ---- */

/* Renames a database that is stale without regard to the WAL. Returns whether that was `db`
 * itself. */
bool leftover_retire_at_startup(const char *data_dir,
                                const struct leftover *db);

#endif
