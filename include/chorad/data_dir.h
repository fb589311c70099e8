/* Describes the layout of a member's data directory, and builds the paths in it.
 * docs/reference/formats.md describes the contents of the files.
 *
 *   member/
 *     kv/                  the store (chorad/store.h) and its index checkpoint
 *       identity           a copy of wal/identity
 *       tokens             digests of simple tokens (chorad/auth_lists.h)
 *       has-snap           snap/README has been written
 *     kv.new/              the store that a snapshot install or a repair is building
 *     kv.damaged/          the store that the latest repair replaced
 *     kv.tmp/              the store that an import is building
 *     kv.old/              the store that an import has just replaced
 *     kv.stale/            the store from before etcd ran here again; never deleted
 *     wal/                 the WAL (chorad/wal.h), unless --wal-dir is set
 *       identity           chorad/identity.h
 *     snap/                received snapshots, and .snap files with their members
 *       README             names the replacements for procedures that use snap/db
 *       db                 etcd's database (chorad/import.h)
 *       db.stale           the same, once etcd can no longer continue from it
 *     imported             the state of snap/db at the import
 *     restored             the size of etcd's snapshot, from its restore to the first startup
 *     source-term          the Raft term of the data that was restored
 *     repair/              chorad/repair.h
 *       peers, pending, done, history
 *     rejoin               rejoin.pending, renamed once the new WAL exists
 *     recovery.pending     the plan that the next startup carries out (chorad/recovery.h)
 *     recovery.done        the last plan that was carried out
 *   member.tmp/            built by a restore or an export, then renamed to member
 *     wal-dir              names the --wal-dir that the restore is writing
 *   rejoin.pending         a rejoin that no peer knows of yet
 *   lost/member/           the data that the latest rejoin moved aside
 *   audit/                 the usual --audit-log; a restore or a rejoin leaves it in place
 *   fixtures/              the certificates of --auto-tls and --peer-auto-tls
 *   README.chorad          written by an import
 *
 * A separate --wal-dir holds the segments, the identity file and a lost/ of its own. */
#ifndef CHORAD_DATA_DIR_H
#define CHORAD_DATA_DIR_H

#include "chorad/base/err.h"

#include <limits.h>
#include <stdint.h>

/* Names that occur in more than one directory. */
#define DATA_NAME_STORE "kv"
#define DATA_NAME_IDENTITY "identity"
#define DATA_NAME_LOST "lost"
#define DATA_NAME_RESTORED "restored"
#define DATA_NAME_SOURCE_TERM "source-term"

/* Paths relative to the data directory. snapshotter_install_dir builds kv.new. */
#define DATA_MEMBER "member"
#define DATA_STORE "member/" DATA_NAME_STORE
#define DATA_STORE_FILE DATA_STORE "/data.mdb"
#define DATA_STORE_DAMAGED DATA_STORE ".damaged"
#define DATA_STORE_TMP DATA_STORE ".tmp"
#define DATA_STORE_OLD DATA_STORE ".old"
#define DATA_STORE_STALE DATA_STORE ".stale"
#define DATA_WAL "member/wal"
#define DATA_SNAP "member/snap"
#define DATA_SNAP_README DATA_SNAP "/README"
#define DATA_ETCD_DB "member/snap/db"
#define DATA_ETCD_DB_FROZEN DATA_ETCD_DB ".frozen"
#define DATA_ETCD_DB_STALE DATA_ETCD_DB ".stale"
#define DATA_IMPORTED "member/imported"
#define DATA_RESTORED "member/" DATA_NAME_RESTORED
#define DATA_SOURCE_TERM "member/" DATA_NAME_SOURCE_TERM
#define DATA_REPAIR "member/repair"
#define DATA_REPAIR_PEERS "member/repair/peers"
#define DATA_REPAIR_PENDING "member/repair/pending"
#define DATA_REPAIR_DONE "member/repair/done"
#define DATA_REPAIR_HISTORY "member/repair/history"
#define DATA_REJOIN "member/rejoin"
#define DATA_RECOVERY_PENDING "member/recovery.pending"
#define DATA_RECOVERY_DONE "member/recovery.done"
#define DATA_RESTORE_NOTE "member/wal-dir"
#define DATA_NEW "member.tmp"
#define DATA_NEW_STORE "member.tmp/" DATA_NAME_STORE
#define DATA_NEW_WAL "member.tmp/wal"
#define DATA_NEW_SNAP "member.tmp/snap"
#define DATA_NEW_ETCD_DB "member.tmp/snap/db"
#define DATA_NEW_RESTORE_NOTE "member.tmp/wal-dir"
#define DATA_REJOIN_PENDING "rejoin.pending"
#define DATA_AUDIT "audit"
#define DATA_FIXTURES "fixtures"
#define DATA_README "README.chorad"

/* A path that needs no freeing. In `data_path(...).text`, the text is valid until the end
 * of the full expression. A path that does not fit is truncated to PATH_MAX bytes, which
 * Linux still rejects with ENAMETOOLONG, so it never names another file. */
struct data_path {
    char text[PATH_MAX + 1];
};

/* "<dir>/<name>". */
struct data_path data_path(const char *dir, const char *name);

/* The WAL's directory: `wal_dir`, or DATA_WAL if that is NULL or empty. */
struct data_path data_wal_path(const char *data_dir, const char *wal_dir);

/* Returns the number that a restore has left in the file, or 0. */
uint64_t data_read_number(const char *path);

/* Syncs the store's file and the directories. A process that is killed before a sync
 * leaves changes that a power failure can still undo, so the next one calls this before it
 * relies on any. Opening the WAL syncs the WAL. */
int data_dir_sync(const char *data_dir, struct errmsg *msg);

#endif
