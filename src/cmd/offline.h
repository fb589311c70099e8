/* Declares access to the files of a stopped member, and to snapshot files. */
#ifndef CHORAD_CMD_OFFLINE_H
#define CHORAD_CMD_OFFLINE_H

#include "chorad/store.h"
#include "chorad/wal.h"
#include "cmd/cli.h"

/* ---- a member's directory ---- */

struct place {
    char *data_dir;
    char *kv_dir;
    char *wal_dir;
    struct store *store; /* open, and so nobody else's */
};

/* Names the directories, opens nothing. ERR_NOTFOUND: no member of chorad's is
 * there. Close it in any case. */
int place_name(struct place *place, const struct options *options,
               struct errmsg *msg);
/* Keeps members away until the file is closed. ERR_BUSY: one runs. */
int place_lock(const struct place *place, int *fd, struct errmsg *msg);
/* Names and opens. */
int place_open(struct place *place, const struct options *options,
               struct errmsg *msg);
void place_close(struct place *place);

/* A directory that something new goes to: it has to be empty or not to be
 * there, apart from what a try that was cut off left. It is made, with an
 * empty <dir>/member.tmp in it. */
int place_prepare(const char *dir, struct errmsg *msg);
/* <dir>/member.tmp becomes <dir>/member, for good. */
int place_finish(const char *dir, struct errmsg *msg);

/* Creates a private directory in $TMPDIR or /tmp. The caller removes it and frees *dir,
 * which is NULL after an error. */
int tool_make_temp_dir(const char *purpose, char **dir, struct errmsg *msg);

/* ---- a new log ---- */

struct new_log {
    const char *dir;
    struct wal_metadata metadata;
    const struct raft_snapshot *before; /* what the entries go on from */
    const struct raft_entry *entries;
    size_t entry_count;
    struct raft_hard_state hard_state;
    struct raft_snapshot *after; /* of what the entries come to */
};

/* Makes it, durable on return. ERR_EXISTS if there is one. */
int new_log_write(const struct new_log *log, struct errmsg *msg);

/* ---- a snapshot's file ---- */

struct bbolt_file {
    struct snapshot_file file;
    uint64_t size;
    bool has_sum; /* a SHA-256 behind the image */
};

int bbolt_file_open(struct bbolt_file *image, const char *path,
                    struct errmsg *msg);
void bbolt_file_close(struct bbolt_file *image);
/* Exactly `len` bytes, or an error. */
int bbolt_file_read(const struct bbolt_file *image, uint64_t offset,
                    uint8_t *out, size_t len, struct errmsg *msg);
/* ERR_CORRUPT: the sum behind the image isn't that of the image. */
int bbolt_file_check_sum(const struct bbolt_file *image, struct errmsg *msg);

/* ---- keys ---- */

/* What is known of a key from its records so far. Keys are told apart by 128
 * bits of a seeded hash. */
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
/* The key's state, a fresh one (main 0) if it wasn't there. Valid until the
 * next call. */
struct key_state *keys_at(struct keys *keys, struct bytes key);

#endif
