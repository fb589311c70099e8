/* Returns the keys under a prefix of a running cluster to their state at an
 * earlier revision.
 *
 *   target revision   the last revision before the mistake
 *   until revision    the last revision of the mistake, if it is known
 *   start revision    the cluster's revision when the run began
 *
 * A run merges the keys of these revisions in key order, one page at a time.
 * Without an until revision, it only restores deleted keys. With one, it
 * reverts every key that has not changed since. A key that exists shows that by
 * its revision; for a missing key, src/cmd/undo/later.h searches the history.
 * Each write is guarded by the key's revision, so a concurrent write is never
 * lost. A key that already has its old value is left alone, so a run can be
 * repeated. */
#ifndef CHORAD_UNDO_H
#define CHORAD_UNDO_H

#include "chorad/client.h"

struct undo_kv {
    struct bytes key;
    struct bytes value;
    int64_t mod_revision;
    int64_t lease;
};

/* ---- planning; pure ---- */

enum undo_action {
    UNDO_UNCHANGED,
    /* These write the key. */
    UNDO_RESTORE,
    UNDO_REVERT,
    UNDO_DELETE,
    /* The key was created after the mistake, and is kept. */
    UNDO_CREATED_SINCE,
    /* These leave the key different from the target revision. */
    UNDO_CHANGED_SINCE,
    UNDO_UNCHECKED, /* it is missing, and its later changes cannot be read */
    UNDO_LEASE_GONE,
    UNDO_TOO_LARGE,
    UNDO_ACTION_COUNT,
};

/* One key at the three revisions; NULL where it does not exist. */
struct undo_key {
    const struct undo_kv *target;
    const struct undo_kv *until;
    const struct undo_kv *current;
};

/* Chooses the action, on the assumption that the old lease still exists, and that
 * a key which is missing at the until revision and now has no change in between.
 * An `until_revision` of 0 means that there is none. */
enum undo_action undo_plan(const struct undo_key *key, int64_t until_revision);

/* Whether the key existed at the target revision, and was missing at the until revision. */
bool undo_was_deleted(const struct undo_key *key, int64_t until_revision);

/* Whether one history can contain both versions: a key that has not been
 * written since the target revision must be identical there. */
bool undo_is_consistent(const struct undo_key *key, int64_t target_revision);

/* ---- sources ---- */

/* The keys under the prefix at one revision, in ascending order. */
struct undo_source {
    /* Sets *kv to the next key, or to NULL at the end. The key is valid until
     * the next call. */
    int (*next)(struct undo_source *source, const struct undo_kv **kv,
                struct errmsg *msg);
    void (*close)(struct undo_source *source);
};

/* Borrowed by the functions below for as long as their results live. */
struct undo_cluster {
    struct client *client;
    int64_t timeout_ns; /* of one request */
    struct bytes prefix;
};

int undo_read_revision(const struct undo_cluster *cluster, int64_t *revision,
                       struct errmsg *msg);

/* Opens the cluster's own history at a revision and reads the first page.
 * ERR_COMPACTED: the cluster no longer has that revision. */
int undo_history_open(const struct undo_cluster *cluster, int64_t revision,
                      struct undo_source **out, struct errmsg *msg);

/* ---- a run ---- */

struct undo_later;

struct undo_run {
    const struct undo_cluster *cluster;
    struct undo_source *target;
    struct undo_source *until; /* NULL: none, or the same as `current` */
    struct undo_source *current;
    struct undo_later *later; /* NULL: any missing key may be restored */
    int64_t target_revision;
    int64_t until_revision;
    bool
        is_unrelated; /* the target is from another history, so it may contradict keys */
    bool
        only_deletes; /* consider only the keys for which undo_was_deleted holds */
    bool apply;       /* false: a preview, which writes nothing */
    /* Optional. Receives the outcome for each key that differs, in key order. */
    void (*report)(void *arg, enum undo_action action, struct bytes key,
                   int64_t lease);
    void *arg;
};

struct undo_result {
    uint64_t counts[UNDO_ACTION_COUNT];
    /* The run's writes are in (before_revision, last_revision]; 0: none. */
    int64_t before_revision;
    int64_t last_revision;
};

/* Consumes the sources. ERR_CORRUPT: undo_is_consistent failed.
 * After an error, `result` covers the keys that were
 * reported, and the transaction that failed may also have been applied. */
int undo_execute(const struct undo_run *run, struct undo_result *result,
                 struct errmsg *msg);

#endif
