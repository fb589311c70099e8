/* Declares the restore of a member's own database, with the entries of its WAL. */
#ifndef CHORAD_CMD_SALVAGE_H
#define CHORAD_CMD_SALVAGE_H

#include "cmd/restore.h"

enum salvage_wal {
    SALVAGE_WAL_ABSENT,
    SALVAGE_WAL_UNUSABLE, /* from some entry on; see `wal_problem` */
    SALVAGE_WAL_SOUND,
};

struct salvage {
    const struct restore_request *request;
    struct database db;
    /* The restored state. */
    uint64_t index;
    uint64_t term;
    uint64_t revision;
    uint64_t replayed; /* entries */
    bool has_alarm;
    bool has_other_voters;

    enum salvage_wal wal;
    struct errmsg wal_problem;
    uint64_t wal_end; /* the last index that the WAL is known to reach */
};

/* Opens the verified store in `kv_dir`, applies the WAL's entries after it unless the
 * source is a file, and describes the result. A problem of the WAL is not an error, but a
 * store that ends before a restore or a recovery in it is (chorad/continuity.h). */
int salvage_replay(struct salvage *s, const char *kv_dir, struct errmsg *msg);

/* As snapshot_restore. */
int salvage_restore(const struct restore_request *request, struct errmsg *msg);

#endif
