/* Lists, reads, writes and prunes the objects of backup.h in an object store. All calls
 * block. Error messages name the object. */
#ifndef CHORAD_BACKUP_IO_H
#define CHORAD_BACKUP_IO_H

#include "chorad/backup.h"
#include "chorad/objstore.h"

/* Fills an empty catalogue with the objects whose names start with `prefix`: "" or one
 * from backup_prefix_of. Also reads each history's settings. Close the catalogue after an
 * error too. */
int backup_list(struct objstore *store, const char *prefix,
                struct backup_catalog *catalog, struct errmsg *msg);

/* Reads and checks an envelope. `out` borrows from `data`, whose contents are
 * replaced. */
int backup_get(struct objstore *store, const struct backup_object *object,
               struct buf *data, struct backup_envelope *out,
               struct errmsg *msg);

/* The same for the manifest of a base. `out` borrows nothing. */
int backup_get_manifest(struct objstore *store,
                        const struct backup_object *base,
                        struct backup_envelope *out, struct errmsg *msg);

/* Encodes and stores an envelope. ERR_EXISTS as for objstore_put. */
int backup_put(struct objstore *store, const struct backup_envelope *envelope,
               struct errmsg *msg);

/* Stores the marker that makes a leader take a new base, because `object`, which is a base or
 * a segment, cannot be relied on up to the index `last`. It may exist already. */
int backup_mark_needs_base(struct objstore *store,
                           const struct backup_object *object, uint64_t last,
                           bool by_verification, struct errmsg *msg);

struct backup_pruning {
    uint64_t cutoff_ms;
    bool dry_run;
    void (*progress)(void *arg, uint64_t done, uint64_t total); /* optional */
    void *arg;
    /* Results, also after an error. */
    uint64_t objects;
    uint64_t bytes;
};

/* Deletes what backup_expired lists. `history` must come from a listing of the whole
 * history, which may omit the log that has not expired. */
int backup_prune(struct objstore *store, const struct backup_history *history,
                 struct backup_pruning *pruning, struct errmsg *msg);

#endif
