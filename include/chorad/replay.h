/* Rebuilds a past state from a continuous backup: loads a base into a new store and
 * applies the segments after it with the member's own apply code.
 *
 * Time does not pass during a replay, so a lease ends only where the log revokes it.
 * Alarms and permissions are replayed, because they decide which entries took effect.
 * Membership changes are skipped. All calls block.
 *
 * Other threads download and unpack up to 32 segments in advance. Their errors are never
 * reported: the caller's thread reads such a segment again if it needs it. Besides the
 * store's index, memory holds the current segment, 40 MiB of prefetched ones, the buffers
 * of their streams, and a bounded number of unflushed writes. */
#ifndef CHORAD_REPLAY_H
#define CHORAD_REPLAY_H

#include "chorad/backup_io.h"
#include "chorad/mvcc.h"
#include "chorad/raft.h"

struct auth;
struct replay;

struct replay_config {
    struct objstore *objects;
    /* Opens the same location again, for a prefetch thread. The replay closes it. */
    int (*open_objects)(void *arg, struct objstore **out, struct errmsg *msg);
    const struct backup_history *history;
    const char *const *identity_files; /* for age; ends with NULL */
    /* An existing directory. The store is built in <dir>/kv, and the base takes space in
     * <dir> meanwhile, as an unlinked file. The caller removes the directory. */
    const char *dir;
    /* Unless 0, the replay fails with ERR_NOSPC before that disk has less free space. It can
     * overshoot by its unflushed writes. */
    uint64_t keep_free_bytes;
    bool durable;      /* sync the store */
    bool check_hashes; /* compare the HashKV values that the leader recorded */
    /* Optional. `step` is a string constant; `done` and `total` have no unit. */
    void (*progress)(void *arg, const char *step, uint64_t done, uint64_t total,
                     uint64_t records);
    void *arg; /* for both callbacks, which run on the caller's thread */
};

struct replay_status {
    /* The last applied entry, the revision after it, and a time by which the cluster had
     * applied it. */
    struct backup_mark at;
    uint64_t entries;
    uint64_t segments;
    uint64_t hashes_compared;
};

/* Plans, opens and runs a replay. What the config points to must outlive it. Close
 * `*out` after an error too. */
int replay_to_target(const struct replay_config *config,
                     struct backup_target target, struct replay **out,
                     struct errmsg *msg);

/* Loads the chain's base. Close `*out` after an error too. */
int replay_open(const struct replay_config *config,
                const struct backup_chain *chain, struct replay **out,
                struct errmsg *msg);

/* Applies entries up to the target and flushes the store. For a revision, the last entry
 * is the one that created it. For a time, it is that of the last mark up to that time.
 * ERR_CORRUPT and ERR_UNSUPPORTED name the object. After an error, only close. */
int replay_run(struct replay *replay, struct backup_target target,
               struct errmsg *msg);

/* Makes replay_run call `applied` after each entry, before a later one can compact its changes.
 * An error ends the replay. */
void replay_observe(struct replay *replay,
                    int (*applied)(void *arg, struct errmsg *msg), void *arg);

/* Replays up to a later base of the same range, and compares the result with that base's
 * manifest. It continues past the base if the manifest's HashKV requires that. */
int replay_to_base(struct replay *replay, const struct backup_chain *next,
                   struct errmsg *msg);

/* Opens the store in `kv_dir` for entries that do not come from a backup. Sets *term to
 * that of its last entry. Close `*out` after an error too. */
int replay_open_store(const char *kv_dir, struct replay **out, uint64_t *term,
                      struct errmsg *msg);
/* Applies the next entry to such a store. */
int replay_apply(struct replay *replay, const struct raft_entry *entry,
                 struct errmsg *msg);
/* Waits until its writes and compactions are on disk. */
int replay_flush(struct replay *replay, struct errmsg *msg);

struct replay_status replay_status(const struct replay *replay);

/* Returns the replayed state, for mvcc_reader_open. Close the readers before
 * the replay. */
struct mvcc *replay_mvcc(const struct replay *replay);

struct store *replay_store(const struct replay *replay);

/* Returns the users and roles after the last applied entry, also if replay_run has failed. */
struct auth *replay_auth(const struct replay *replay);

/* Returns the members that the base lists. The replay owns them. */
const struct cluster *replay_cluster(const struct replay *replay);

/* Closes the store and leaves its files. Accepts NULL. */
void replay_close(struct replay *replay);

#endif
