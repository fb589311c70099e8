/* Defines the in-memory log: the entries since the compaction point, the
 * committed, applied and durable indexes, and a snapshot that is being
 * installed.
 *
 *            base      applied  applying committed       last
 *   ----------|-----------|--------|--------|---------------|
 *    compacted| entries[start]...                           |
 *             |<----- on disk ----->|offset                 |
 *                                   |being written|in_progress
 *
 * base <= applied <= applying <= committed <= last. Entries from `offset` on
 * aren't known to be on disk; those below `in_progress` have been handed to
 * the WAL writer. */
#ifndef RAFT_LOG_H
#define RAFT_LOG_H

#include "chorad/raft.h"
#include "logger.h"

/* A batch of entries returned for applying and not yet reported as applied. */
struct apply_batch {
    uint64_t last;
    uint64_t size;
    uint64_t payload;
};

struct rlog {
    struct raft_entry *entries;
    size_t start;
    size_t count;
    size_t cap;
    uint64_t size; /* of all entries, as raft_entry_size counts */
    uint64_t base;
    uint64_t base_term;

    uint64_t committed;
    uint64_t applying;
    uint64_t applied;

    uint64_t offset;
    uint64_t in_progress;

    /* These decide which committed entries have to wait for the disk. */
    uint64_t unstable_size; /* their payload bytes */
    uint64_t max_unstable_size;
    uint64_t
        conf_index; /* of the configuration change that was appended last */
    uint64_t handed_out; /* the highest value that `applying` has had */
    /* The commit index of the last completed append. The commit index on disk may be
     * lower, but covers the same configuration changes. */
    uint64_t done_commit;
    bool is_removal_reported; /* see raft_report_removed */

    /* Received and not yet on disk; the log starts after it. */
    struct raft_snapshot *snapshot;
    bool snapshot_in_progress;

    bool replaying; /* see raft_set_replaying */
    bool suspended; /* see raft_suspend_applying */

    /* Limits the bytes that are being applied at one time. */
    uint64_t max_applying_size;
    uint64_t applying_size;
    bool applying_paused;
    struct apply_batch *batches;
    size_t batch_start;
    size_t batch_count;
    size_t batch_cap;

    const struct logger *logger;
};

struct entry_id {
    uint64_t term;
    uint64_t index;
};

/* A range of the log's own array, valid until the log changes. */
struct entry_span {
    const struct raft_entry *entries;
    size_t count;
};

/* Initializes the log, with a new reference on each entry. All count as durable. */
void rlog_init(struct rlog *log, const struct raft_init *init,
               uint64_t max_applying_size, const struct logger *logger);
void rlog_close(struct rlog *log);

static inline uint64_t rlog_first(const struct rlog *log)
{
    return log->base + 1;
}

static inline uint64_t rlog_last(const struct rlog *log)
{
    return log->base + log->count;
}

/* Gets an entry's term. Returns false unless base <= index <= last. */
bool rlog_term(const struct rlog *log, uint64_t index, uint64_t *term);
/* Returns an entry's term, or 0 if it is unknown. */
uint64_t rlog_term_or_zero(const struct rlog *log, uint64_t index);
struct entry_id rlog_last_id(const struct rlog *log);
bool rlog_matches(const struct rlog *log, struct entry_id id);
/* Returns true if a log that ends with `last` is at least as up to date as this
 * one. */
bool rlog_up_to_date(const struct rlog *log, struct entry_id last);

/* Returns the entry, or NULL if it is not in the log. */
const struct raft_entry *rlog_at(const struct rlog *log, uint64_t index);
/* Returns the entries in [low, high), limited to max_size bytes; the first entry may
 * exceed the limit. Requires base < low <= high <= last + 1. */
struct entry_span rlog_slice(const struct rlog *log, uint64_t low,
                             uint64_t high, uint64_t max_size);

/* Returns the payload bytes of the entries in [low, high), which must be in the log. */
uint64_t rlog_payload(const struct rlog *log, uint64_t low, uint64_t high);

/* Returns the first index of the longest suffix of at most max_size bytes, or last +
 * 1 if the last entry alone is larger. Scans only the entries before the result. */
uint64_t rlog_first_within(const struct rlog *log, uint64_t max_size);

/* Appends at entries[0].index, replacing any uncommitted entries from there on. The
 * log takes over the entries' references. */
void rlog_append(struct rlog *log, const struct raft_entry *entries,
                 size_t count);
/* Appends a leader's entries after `prev` and advances the commit index. Takes
 * references on the new entries. Returns false if the log does not contain `prev`. */
bool rlog_try_append(struct rlog *log, struct entry_id prev,
                     const struct raft_entry *entries, size_t count,
                     uint64_t committed);
/* Returns the last entry at or below `index` whose term is at most `term`. If the
 * search reaches an index whose term is unknown, returns that index with term 0. */
struct entry_id rlog_find_conflict_by_term(const struct rlog *log,
                                           uint64_t index, uint64_t term);

void rlog_commit_to(struct rlog *log, uint64_t index);
/* Leader: commits up to `at` and returns true, if it is in the log and
 * uncommitted. */
bool rlog_try_commit(struct rlog *log, struct entry_id at);

/* Replaces the log with the snapshot, and takes a reference on it. */
void rlog_restore(struct rlog *log, struct raft_snapshot *snapshot);
/* Drops the entries up to `index`, which must be durable. base < index <= applied. */
void rlog_compact(struct rlog *log, uint64_t index);

/* ---- writing to disk ----------------------------------------------------- */

/* Returns the entries that have not yet been passed to the WAL writer. */
struct entry_span rlog_next_unstable(const struct rlog *log);
bool rlog_has_unstable(const struct rlog *log);
/* Returns the snapshot that has not yet been passed to the WAL writer, or NULL. */
struct raft_snapshot *rlog_next_snapshot(const struct rlog *log);
/* Marks all unstable entries and the snapshot as being written. */
void rlog_accept_unstable(struct rlog *log);
/* Marks the entries up to `id` as durable. Ignored if `id` was replaced meanwhile. */
void rlog_stable_to(struct rlog *log, struct entry_id id);
void rlog_stable_snapshot_to(struct rlog *log, uint64_t index);
/* Returns true if an entry above index `after`, and up to `last`, is a configuration change. */
bool rlog_has_conf_change(const struct rlog *log, uint64_t after,
                          uint64_t last);

/* ---- applying ------------------------------------------------------------ */

/* Returns the next committed entries to apply. Without allow_unstable, those
 * that are not durable are subject to max_unstable_size. */
struct entry_span rlog_next_committed(const struct rlog *log,
                                      bool allow_unstable);
bool rlog_has_committed(const struct rlog *log, bool allow_unstable);
void rlog_accept_applying(struct rlog *log, struct entry_span span,
                          bool allow_unstable);
/* Shortens the newest batch to end at `index`. Later entries are returned again. */
void rlog_give_back(struct rlog *log, uint64_t index);
/* Removes the oldest batch and returns true, if it ends at or below `index`. */
bool rlog_pop_batch(struct rlog *log, uint64_t index, struct apply_batch *out);
void rlog_applied_to(struct rlog *log, uint64_t index, uint64_t size);

#endif
