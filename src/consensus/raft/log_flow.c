/* Hands out log entries for writing to disk and for applying to the state
 * machine. */
#include "log.h"

#include "chorad/base/check.h"
#include <string.h>

struct entry_span rlog_next_unstable(const struct rlog *log)
{
    uint64_t last = rlog_last(log);
    if (log->in_progress > last)
        return (struct entry_span){0};
    return rlog_slice(log, log->in_progress, last + 1, RAFT_NO_LIMIT);
}

bool rlog_has_unstable(const struct rlog *log)
{
    return rlog_last(log) >= log->offset;
}

struct raft_snapshot *rlog_next_snapshot(const struct rlog *log)
{
    return log->snapshot_in_progress ? NULL : log->snapshot;
}

void rlog_accept_unstable(struct rlog *log)
{
    if (rlog_has_unstable(log))
        log->in_progress = rlog_last(log) + 1;
    if (log->snapshot != NULL)
        log->snapshot_in_progress = true;
}

void rlog_stable_to(struct rlog *log, struct entry_id id)
{
    /* The entry is already durable, or a truncation or snapshot removed it
     * while it was being written. */
    if (id.index < log->offset || id.index > rlog_last(log)) {
        bool snapshot =
            log->snapshot != NULL && log->snapshot->index == id.index;
        RAFT_LOG(log->logger, RAFT_LOG_INFO,
                 "entry at index %" PRIu64 " %s; ignoring", id.index,
                 snapshot ? "matched unstable snapshot"
                          : "missing from unstable log");
        return;
    }
    uint64_t term = rlog_at(log, id.index)->term;
    if (term != id.term) {
        /* The entry was replaced while it was being written. */
        RAFT_LOG(log->logger, RAFT_LOG_INFO,
                 "entry at (index,term)=(%" PRIu64 ",%" PRIu64
                 ") mismatched with entry at (%" PRIu64 ",%" PRIu64
                 ") in unstable log; ignoring",
                 id.index, id.term, id.index, term);
        return;
    }
    log->unstable_size -= rlog_payload(log, log->offset, id.index + 1);
    log->offset = id.index + 1;
    if (log->in_progress < log->offset)
        log->in_progress = log->offset;
}

void rlog_stable_snapshot_to(struct rlog *log, uint64_t index)
{
    if (log->snapshot == NULL || log->snapshot->index != index)
        return;
    raft_snapshot_unref(log->snapshot);
    log->snapshot = NULL;
    log->snapshot_in_progress = false;
}

bool rlog_has_conf_change(const struct rlog *log, uint64_t after, uint64_t last)
{
    if (last > log->conf_index)
        last = log->conf_index;
    for (uint64_t i = last; i > after && i > log->base; i--)
        if (rlog_at(log, i)->type != RAFT_ENTRY_NORMAL)
            return true;
    return false;
}

/* Returns the highest index that may be applied. A committed entry is on the
 * disks of a quorum, so it need not wait for the local disk. It does wait while
 * max_unstable_size bytes, a configuration change or the commit index of such a
 * change are unsynced. A crash must not undo an applied configuration change, or
 * the member would restart with the previous voters, who may have left. A member
 * whose removal a peer has reported needs no such protection. */
static uint64_t max_appliable(const struct rlog *log, bool allow_unstable)
{
    uint64_t last =
        log->conf_index > log->done_commit && !log->is_removal_reported
            ? log->done_commit
            : log->committed;

    if (allow_unstable)
        return log->committed;
    if (last >= log->offset && (log->unstable_size >= log->max_unstable_size ||
                                log->conf_index >= log->offset))
        last = log->offset - 1;
    /* Entries that were already handed out stay appliable, because one that
     * raft_give_back returned may be half applied and must be completed. */
    return last > log->handed_out ? last : log->handed_out;
}

bool rlog_has_committed(const struct rlog *log, bool allow_unstable)
{
    /* A pending snapshot must be installed before the entries that follow it
     * are applied. */
    return !log->applying_paused && log->snapshot == NULL && !log->replaying &&
           !log->suspended &&
           log->applying < max_appliable(log, allow_unstable);
}

struct entry_span rlog_next_committed(const struct rlog *log,
                                      bool allow_unstable)
{
    if (!rlog_has_committed(log, allow_unstable))
        return (struct entry_span){0};
    uint64_t room = RAFT_NO_LIMIT;
    /* The limit makes a lagging member apply in batches, so that it can handle
     * heartbeats between them. */
    if (log->max_applying_size != RAFT_NO_LIMIT)
        room = log->max_applying_size - log->applying_size;
    return rlog_slice(log, log->applying + 1,
                      max_appliable(log, allow_unstable) + 1, room);
}

/* Appends a batch to the queue. When the queue reaches the end of its array, it
 * is moved to the front. */
static void push_batch(struct rlog *log, struct apply_batch batch)
{
    if (log->batch_start > 0 &&
        log->batch_start + log->batch_count == log->batch_cap) {
        memmove(log->batches, log->batches + log->batch_start,
                log->batch_count * sizeof(batch));
        log->batch_start = 0;
    }
    log->batches = mem_grow(log->batches, &log->batch_cap, log->batch_count + 1,
                            sizeof(batch));
    log->batches[log->batch_start + log->batch_count++] = batch;
}

void rlog_accept_applying(struct rlog *log, struct entry_span span,
                          bool allow_unstable)
{
    struct apply_batch batch = {.last = span.entries[span.count - 1].index};
    CHECK(batch.last <= log->committed);
    for (size_t i = 0; i < span.count; i++) {
        batch.size += raft_entry_size(&span.entries[i]);
        batch.payload += span.entries[i].len;
    }
    push_batch(log, batch);
    log->applying = batch.last;
    if (log->handed_out < batch.last)
        log->handed_out = batch.last;
    log->applying_size += batch.size;
    /* Applying pauses if the limit is reached, or if the next entry would
     * exceed it. In the second case the batch ends before the last appliable
     * entry. */
    log->applying_paused = log->applying_size >= log->max_applying_size ||
                           batch.last < max_appliable(log, allow_unstable);
}

void rlog_give_back(struct rlog *log, uint64_t index)
{
    struct apply_batch *newest;

    CHECK(log->batch_count > 0);
    newest = &log->batches[log->batch_start + log->batch_count - 1];
    CHECK(index <= newest->last);
    for (uint64_t i = index + 1; i <= newest->last; i++) {
        const struct raft_entry *entry = rlog_at(log, i);
        uint64_t size = raft_entry_size(entry);
        newest->size -= size;
        newest->payload -= entry->len;
        log->applying_size -= size;
    }
    newest->last = index;
    log->applying = index;
}

bool rlog_pop_batch(struct rlog *log, uint64_t index, struct apply_batch *out)
{
    if (log->batch_count == 0 || log->batches[log->batch_start].last > index)
        return false;
    *out = log->batches[log->batch_start++];
    if (--log->batch_count == 0)
        log->batch_start = 0;
    return true;
}

void rlog_applied_to(struct rlog *log, uint64_t index, uint64_t size)
{
    if (index > log->committed || index < log->applied)
        logger_fatal(log->logger,
                     "applied(%" PRIu64
                     ") is out of range [prevApplied(%" PRIu64
                     "), committed(%" PRIu64 ")]",
                     index, log->applied, log->committed);
    log->applied = index;
    /* At startup and after a snapshot, the applied index advances without
     * entries being handed out. */
    if (log->applying < index)
        log->applying = index;
    log->applying_size -= size < log->applying_size ? size : log->applying_size;
    log->applying_paused = log->applying_size >= log->max_applying_size;
}
