/* Declares the types and functions that the files of src/node/import share.
 *
 * import.c      decides whether to import, and runs the steps
 * database.c    selects the database to import
 * convert.c     converts the database into a store
 * store_aside.c keeps the earlier store if etcd has run since the import */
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

/* Sets *unused if etcd's own database is empty, as after a failed first
 * startup. There is then nothing to import. Fails if the database is damaged or
 * locked by etcd. */
int import_db_unused(const struct import_config *config, bool *unused,
                     struct errmsg *msg);

/* ---- convert.c ---- */

/* Builds the store in `dir`. ERR_NO_SPACE if it does not fit the quota. */
int import_convert(const struct import_config *config,
                   const struct database *db, const char *dir,
                   const struct wal_contents *log, struct errmsg *msg);

/* ---- store_aside.c ---- */

/* Renames the store to kv.stale, and resets what chorad has recorded about the cluster. */
int set_store_aside(const struct import_config *config, uint64_t member_id,
                    struct errmsg *msg);

#endif
