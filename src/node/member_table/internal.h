/* Declares the functions that the files of src/node/member_table share.
 *
 * authority.c   chooses between etcd's two tables
 * check.c       compares a table with Raft's configuration
 * directory.c   finds the v2 store in a data directory
 * message.c     takes it from a snapshot message
 * replay.c      applies WAL entries to it
 * snap_file.c   encodes and decodes .snap files */
#ifndef CHORAD_MEMBER_TABLE_INTERNAL_H
#define CHORAD_MEMBER_TABLE_INTERNAL_H

#include "node/member_table.h"

/* What etcd has recorded outside its database. */
struct table_evidence {
    /* The v2 store's table at the database's index; NULL: there is none. */
    struct cluster *v2;
    /* The v2 store has clients' keys, or a later entry of the WAL writes one. */
    bool has_v2_keys;
    /* At the snapshot's index. Without voters, it is unknown or precedes the founding. */
    struct raft_conf_state conf;
    /* The members that entries have added, promoted or removed since, or tried to. */
    struct raft_ids changed;
    /* A table that has applied those entries, and learns again which learners it has
     * refused. Borrowed; may be NULL. */
    struct cluster *stored;
};

/* ---- authority.c ---- */

void table_evidence_close(struct table_evidence *evidence);
/* Returns whether the database alone shows that its table is not the authority. */
bool table_is_from_old_etcd(const struct cluster *database);
/* Performs steps 1 to 3 on the database's table. */
int table_resolve(struct cluster *database,
                  const struct table_evidence *evidence, struct errmsg *msg);

/* ---- check.c ---- */

/* Performs steps 2 and 3. */
int table_check_exact(const struct cluster *cluster,
                      const struct table_evidence *evidence,
                      struct errmsg *msg);

/* ---- replay.c ---- */

/* Notes a configuration change in `changed`, and applies the entry to `v2` if there is
 * one. ERR_CORRUPT. */
int table_replay_entry(struct table_evidence *evidence,
                       const struct raft_entry *entry);
/* Does that for the entries of `log` up to `index`. With `v2`, the later entries can
 * also set `has_v2_keys`. */
int table_replay(struct table_evidence *evidence,
                 const struct wal_contents *log, uint64_t index,
                 struct errmsg *msg);

/* ---- snap_file.c ---- */

/* Decodes a .snap file. ERR_CORRUPT. */
int snap_file_read(struct bytes file, struct raft_snapshot **snapshot);

/* Returns the snapshot's v2 store, which may be empty. */
static inline struct bytes snap_v2_store(const struct raft_snapshot *snapshot)
{
    return snapshot->data != NULL
               ? bytes_of(snapshot->data->data, snapshot->data->len)
               : (struct bytes){0};
}

#endif
