/* Imports etcd's database into a chorad store before the member starts on that
 * store and etcd's WAL.
 *
 *   member/snap/db                 etcd's database ---+
 *   member/snap/<index>.snap.db    a snapshot from    +--> member/kv
 *                                  the leader      ---+
 *   member/snap/<term>-<index>.snap  the members (node/member_table.h)
 *   member/wal                     continued without conversion
 *
 * The new store is built in a temporary directory and renamed once it is
 * durable, so an interrupted import starts again from scratch. The import reads
 * etcd's files and never changes them, so etcd can reopen the directory while it can
 * replay the WAL from the database's last entry. chorad/etcd_files.h describes
 * what happens to those files afterwards. */
#ifndef CHORAD_IMPORT_H
#define CHORAD_IMPORT_H

#include "chorad/base/err.h"
#include "chorad/etcd_files.h"
#include <stdbool.h>
#include <stdint.h>

struct import_config {
    const char *data_dir;
    const char *wal_dir;
    const char *version;  /* of chorad, for README.chorad */
    uint64_t quota_bytes; /* 0: none */
};

/* Imports a database if necessary. Call it at startup, before the store and the
 * WAL are opened. It imports in three cases:
 *
 *   - There is an etcd database but no store.
 *   - etcd has run in the directory since the import. The store becomes kv.stale.
 *   - The WAL begins after the store's last entry, and a snapshot from the
 *     leader or a newer etcd database covers the gap.
 *
 * An import of etcd's own database writes README.chorad, which explains how to
 * return to etcd. An empty database without a WAL, which a failed first startup
 * of etcd leaves, is ignored.
 *
 * ERR_BUSY: etcd is running on the directory. ERR_CORRUPT: the files are damaged
 * or inconsistent. ERR_UNSUPPORTED: chorad cannot represent the data. ERR_NOSPC,
 * ERR_IO. ERR_NO_SPACE: the store would not fit the quota (chorad/quota_fit.h).
 * ERR_INVALID: etcd's member table contradicts Raft's configuration.
 * ERR_EXISTS: member/snap/db is beside a store that did not come from it. An error before
 * the renames changes nothing. */
int import_run(const struct import_config *config, struct errmsg *msg);

#endif
