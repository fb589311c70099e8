/* Declares access to the files of a stopped member, and to snapshot files. */
#ifndef CHORAD_CMD_OFFLINE_H
#define CHORAD_CMD_OFFLINE_H

#include "chorad/continuity.h"
#include "chorad/etcd_files.h"
#include "chorad/store.h"
#include "chorad/wal.h"
#include "cmd/cli.h"

/* ---- a member's directory ---- */

struct place {
    char *data_dir;
    char *kv_dir;
    char *wal_dir;
    struct store *store; /* open and exclusively locked */
};

/* Fills in the paths, and opens nothing. ERR_NOTFOUND if the directory has no chorad
 * member data. Call place_close even after an error. */
int place_name(struct place *place, const struct data_dirs *dirs,
               struct errmsg *msg);
/* Locks the store against members until *fd is closed. ERR_BUSY if it is in use. */
int place_lock(const struct place *place, int *fd, struct errmsg *msg);
/* Calls place_name and opens the store. */
int place_open(struct place *place, const struct data_dirs *dirs,
               struct errmsg *msg);
void place_close(struct place *place);

/* Creates `dir` with an empty <dir>/member.tmp in it. `dir` must be absent or empty,
 * except for lost+found, DATA_AUDIT and the member.tmp of an interrupted attempt, which
 * is removed. */
int place_prepare(const char *dir, struct errmsg *msg);
/* Durably renames <dir>/member.tmp to <dir>/member. */
int place_finish(const char *dir, struct errmsg *msg);

/* Creates a private directory in $TMPDIR or /tmp. The caller removes it and frees *dir,
 * which is NULL after an error. */
int tool_make_temp_dir(const char *purpose, char **dir, struct errmsg *msg);

/* ---- a member's store and its WAL ---- */

/* As place_open, but ERR_NOTFOUND if the store is lost. It creates no empty one. */
int place_open_existing(struct place *place, const struct data_dirs *dirs,
                        struct errmsg *msg);
/* Decides whether `log`, from place->wal_dir, continues the store. A store that is not open
 * counts as empty. `revision` is as in struct continuity_store. */
struct continuity place_continuity(const struct place *place, uint64_t revision,
                                   const struct wal_contents *log);

/* ---- a member's database, which is only read ---- */

struct database {
    char *file;
    char *kv_dir; /* the file's directory */
    /* Both are NULL unless the file is in a data directory. */
    char *wal_dir; /* the default one */
    char *snap_dir;
    bool is_file; /* the path names the file, not a directory */
    bool
        is_lost; /* the data directory has a WAL or member/kv, but not the file */
    int lock;
};

/* Returns whether `path` is a directory or a store's file, and so cannot be a snapshot. */
bool database_is_meant(const char *path);
/* Finds the store's file at `path`, which may also be a data directory, its member/ or
 * its member/kv/. Keeps members from starting on it. ERR_BUSY if one is running. Call
 * database_close even after an error. */
int database_open(struct database *db, const char *path, struct errmsg *msg);
/* The same, but also accepts a data directory that has lost the file. */
int database_open_lost(struct database *db, const char *path,
                       struct errmsg *msg);
/* Copies the file into the new directory `kv_dir`, and verifies every page and record of
 * the copy. */
int database_copy(const struct database *db, const char *kv_dir, bool progress,
                  struct errmsg *msg);
/* Adds the likely cause and the remedy to `msg`, and returns ERR_CORRUPT. */
int database_damaged(struct errmsg *msg);
void database_close(struct database *db);

/* ---- member/snap ---- */

/* Prints the error of snap_dir_check_older as a warning. Returns whether there was one. */
bool snap_dir_warn_if_newer(const char *snap_dir, const char *wal_dir,
                            uint64_t index);

/* ---- a new WAL ---- */

struct new_log {
    const char *dir;
    struct wal_metadata metadata;
    const struct raft_snapshot *before; /* snapshot record before the entries */
    const struct wal_contents *source; /* its entries are copied; may be NULL */
    const struct raft_entry *entries;
    size_t entry_count;
    struct raft_hard_state hard_state;
    struct raft_snapshot *after; /* snapshot record after the entries */
};

/* Creates the WAL, which is durable on return. ERR_EXISTS if one already exists. */
int new_log_write(const struct new_log *log, struct errmsg *msg);

/* ---- a snapshot's file ---- */

struct bbolt_file {
    struct snapshot_file file;
    uint64_t size;
    bool has_sum; /* a SHA-256 follows the image */
};

/* Opens the file, and calls etcd_file_check_current. */
int bbolt_file_open(struct bbolt_file *image, const char *path,
                    struct errmsg *msg);
void bbolt_file_close(struct bbolt_file *image);
/* Reads exactly `len` bytes, or fails. */
int bbolt_file_read(const struct bbolt_file *image, uint64_t offset,
                    uint8_t *out, size_t len, struct errmsg *msg);
/* Verifies the SHA-256 after the image. ERR_CORRUPT if it does not match. */
int bbolt_file_check_sum(const struct bbolt_file *image, struct errmsg *msg);

/* ---- keys ---- */

/* A key's state after the records read so far. Keys are identified by a seeded
 * 128-bit hash. */
struct key_state {
    uint64_t hash[2];
    int64_t main;
    int64_t created;
    int64_t version;
    int64_t lease;
    uint32_t sub;
    bool live;
};

struct keys {
    struct key_state *slots; /* hash 0/0: free */
    size_t cap;              /* a power of two */
    size_t len;
    uint64_t live;
    uint64_t seed;
};

void keys_open(struct keys *keys);
void keys_close(struct keys *keys);
/* Returns the key's state, and adds one with `main` 0 if the key is new. The pointer
 * is valid until the next call. */
struct key_state *keys_at(struct keys *keys, struct bytes key);

#endif
