/* Declares the state of a replay.
 *
 * base.c      downloads a base and builds the store
 * machine.c   opens the domain and applies entries to it
 * segment.c   reads and unpacks one segment
 * prefetch.c  does so for the next segments on other threads
 * log.c       checks the continuity of the segments and applies them
 * replay.c    the public functions, and the HashKV comparisons */
#ifndef CHORAD_REPLAY_INTERNAL_H
#define CHORAD_REPLAY_INTERNAL_H

#include "chorad/domain.h"
#include "chorad/replay.h"

/* The base's, the next base's and a segment's. */
enum { HASH_OF_BASE, HASH_OF_NEXT_BASE, HASH_OF_SEGMENT, HASH_SLOTS };

struct expected_hash {
    struct backup_hash hash;
    struct backup_object source;
};

struct replay {
    struct replay_config config;
    int (*applied)(void *arg, struct errmsg *msg); /* see replay_observe */
    void *applied_arg;
    const struct backup_chain *chain;
    struct domain domain;
    struct errmsg failure; /* set by the flush thread before a wait fails */
    struct replay_status status;
    uint64_t term; /* of the last applied entry */
    struct expected_hash expected[HASH_SLOTS];
    uint64_t unchecked_bytes; /* applied since the free space was checked */
};

/* ---- base.c ---- */

/* Builds the store in `kv_dir` from the base that the manifest describes. */
int replay_load_base(const struct replay *replay,
                     const struct backup_envelope *manifest, const char *kv_dir,
                     struct errmsg *msg);
/* Wraps a base or a segment's body in the filters that restore its contents. */
int replay_add_filters(const struct replay *replay, bool encrypted,
                       struct byte_source **source, struct errmsg *msg);
/* Translates an error of these filters on an object whose checksum is correct:
 * if it is encrypted, ERR_CORRUPT becomes ERR_INVALID, because the key is wrong. */
int replay_blame_key(int err, bool encrypted, struct errmsg *msg);

/* ---- machine.c ---- */

/* Call domain_close after an error too. */
int machine_open(struct replay *replay, const char *dir, struct errmsg *msg);
/* Returns after the compaction that the entry may have started. */
int machine_apply(struct replay *replay, const struct raft_entry *entry,
                  struct errmsg *msg);
/* Waits until all writes and compactions are in the store's file. */
int machine_settle(struct replay *replay, struct errmsg *msg);

/* ---- segment.c ---- */

/* Zeroed memory is a segment for which no step is done. */
struct loaded_segment {
    bool is_read;
    struct buf stored;
    struct backup_envelope envelope; /* borrows from `stored` */
    bool is_unpacked;
    struct buf entries;
};

/* Fills `entries` from the envelope. Safe on any thread. */
int loaded_segment_unpack(const struct replay *replay,
                          struct loaded_segment *segment, struct errmsg *msg);
/* Performs the steps that are not done, also after an error. Errors name the object. */
int loaded_segment_finish(const struct replay *replay,
                          const struct backup_object *object,
                          struct loaded_segment *segment, struct errmsg *msg);
void loaded_segment_close(struct loaded_segment *segment);

/* ---- prefetch.c ---- */

/* Prepares to read the segments that end after the last applied entry. Those that start
 * after `last_index` are not prefetched. */
struct prefetch *prefetch_open(const struct replay *replay,
                               uint64_t last_index);
/* Loads `object`, which must be the next of these segments in the history's array. `out`
 * is zeroed or the previous segment. Close it at the end, after an error too. */
int prefetch_take(struct prefetch *p, const struct backup_object *object,
                  struct loaded_segment *out, struct errmsg *msg);
/* Cancels the downloads and waits for the threads. */
void prefetch_close(struct prefetch *p);

/* ---- log.c ---- */

/* Stops at the target or at the end of the range. */
int replay_segments(struct replay *replay, struct backup_target target,
                    struct errmsg *msg);

/* ---- replay.c ---- */

/* Adds the recipients with this fingerprint to an ERR_INVALID. Returns `err`. */
int replay_name_recipients(const struct replay *replay, uint32_t keys, int err,
                           struct errmsg *msg);
/* Compares the expected hashes whose revision has been reached. */
int replay_compare_hashes(struct replay *replay, struct errmsg *msg);
/* Fails if writing `bytes` would leave less than config.keep_free_bytes. */
int replay_check_space(const struct replay *replay, uint64_t bytes,
                       struct errmsg *msg);
void replay_report(const struct replay *replay, const char *step, uint64_t done,
                   uint64_t total, uint64_t records);

#endif
