/* Reads etcd's membership, and checks a member table against Raft's configuration.
 *
 * Terms
 *   table          The members with their URLs and learner flags (chorad/cluster.h).
 *                  chorad derives Raft's configuration from it at each startup.
 *   configuration  The ids of the voters and learners as Raft has recorded them: in a
 *                  snapshot message, a .snap file or a snapshot record of the WAL.
 *
 * etcd keeps two tables: one in its database, and one in the v2 store, which is part of
 * each snapshot message and .snap file.
 *
 *   etcd       Authority  The other table
 *   3.4        v2 store   also lists the members from before a restore
 *   3.5        v2 store   lacks promotions, names and new URLs in 3.5.1 to 3.5.19
 *   3.6, 3.7   database   is a copy, made for older members
 *
 * Algorithm
 *   1. Take the authority's table. The v2 store is brought to the database's index by
 *      applying the WAL's entries with cluster_check, as a running member does.
 *   2. Compare each member that no later entry adds, promotes or removes with the
 *      configuration of the snapshot.
 *   3. If later entries have changed the table, compare it with the configuration that
 *      etcd 3.5 and later store in the database with each change.
 *
 * Any difference is an error. The authority's table is not corrected, because the etcd
 * members would go on validating changes against theirs, and so reach other verdicts.
 *
 * Invariant
 *   A store from an import or a snapshot is put in place only after these steps.
 *
 * The functions block. They return ERR_INVALID, and log both sides in full, if the table
 * and the configuration contradict each other. The caller makes the corrections durable
 * with store_mark. */
#ifndef CHORAD_NODE_MEMBER_TABLE_H
#define CHORAD_NODE_MEMBER_TABLE_H

#include "chorad/cluster.h"
#include "chorad/etcd_files.h"
#include "chorad/wal.h"

/* A data directory whose database has been converted to a store. */
struct member_table_directory {
    const char *data_dir;
    const char *wal_dir;
    const struct wal_contents *log;
    uint64_t index; /* the database's last applied entry */
};

/* Gives the store the table that etcd has in that directory. ERR_UNSUPPORTED: there are
 * keys of the v2 API. */
int member_table_import(struct store *store,
                        const struct member_table_directory *directory,
                        struct errmsg *msg);

/* Gives the closed store in `dir`, which was built from the image of `snapshot`, the table
 * that the sender has. The corrections are durable on return. */
int member_table_receive(const char *dir, const struct raft_snapshot *snapshot,
                         struct errmsg *msg);

/* Repeats step 2 at startup, for a store that has applied the WAL up to entry `index`.
 * Releases up to 0.3.0 stored the database's table of a snapshot unchecked, so this corrects
 * that table's two bugs: a voter that is listed as a learner, and a member that Raft does not
 * have. Only a missing member is an error. It also lets the table recall the members that
 * it has refused (cluster_note_refusal). */
int member_table_check(struct cluster *cluster, const struct wal_contents *log,
                       uint64_t index, struct errmsg *msg);

#endif
