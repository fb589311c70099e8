/* Encodes batches as records and starts a new segment when one is full. This
 * order leaves a valid WAL after a crash at any point:
 *
 *   1. The full segment is truncated to its length and synced.
 *   2. The next segment's leading records (crc, sync mark, metadata and hard
 *      state) are written and synced under a temporary name.
 *   3. That file is renamed, and the directory is synced.
 *
 * Only the last segment can therefore end inside a record, and every segment
 * has its leading records. Anything else is damage. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The buffer is written out in the middle of a batch once it holds this many
 * bytes. */
#define BUF_FLUSH_BYTES (1024 * 1024)

/* ---- records ------------------------------------------------------------- */

static void put_wal_record(struct wal *wal, enum wal_record_type type,
                           struct bytes data)
{
    uint8_t *p = wal_buf_reserve(wal, data.len + WAL_RECORD_OVERHEAD);
    wal->len = (size_t)(wal_record_put(p, &wal->crc, type, data) - wal->buf);
}

void wal_put_head(struct wal *wal)
{
    uint8_t *p = wal_buf_reserve(wal, WAL_RECORD_OVERHEAD);
    wal->len = (size_t)(wal_record_put_crc(p, wal->crc) - wal->buf);
    /* A reader learns the segment's salt (see mark.h) from this sync mark. The
     * mark precedes the metadata, which replay requires, so a segment that has
     * lost the mark is refused as damaged. */
    wal->salt = (uint32_t)random_u64();
    wal_put_mark(wal);
    put_wal_record(wal, WAL_METADATA,
                   bytes_of(wal->metadata.data, wal->metadata.len));
}

static void append_state(struct wal *wal)
{
    uint8_t data[RAFTPB_HARD_STATE_MAX];
    uint8_t *end = raftpb_hard_state_put(data, &wal->hard_state);
    put_wal_record(wal, WAL_STATE, bytes_of(data, (size_t)(end - data)));
    wal->recorded = wal->hard_state;
}

void wal_put_snapshot(struct wal *wal, uint64_t index, uint64_t term,
                      const struct raft_conf_state *cs)
{
    size_t size = wal_snapshot_size(index, term, cs);
    uint8_t *data = mem_alloc(size);
    (void)wal_snapshot_put(data, index, term, cs);
    put_wal_record(wal, WAL_SNAPSHOT, bytes_of(data, size));
    free(data);
    if (wal->last_index < index)
        wal->last_index = index;
}

/* ---- the next segment ---------------------------------------------------- */

/* Flushes the last segment, truncates it to the end of its records, and syncs
 * it. */
static int finish_segment(struct wal *wal, struct errmsg *msg)
{
    struct errmsg why;
    int err = wal_flush(wal, msg);

    if (err < 0)
        return err;
    if (ftruncate(wal->fd, (off_t)(wal->offset + wal->len)) != 0) {
        err = err_errno(&why, errno, "%s: ftruncate", wal->path);
        return wal_fail(wal, err, &why, msg);
    }
    return wal_sync(wal, msg);
}

static int publish_segment(struct wal *wal, struct wal_name name,
                           struct errmsg *msg)
{
    char text[WAL_NAME_SIZE];
    struct errmsg why;
    int err = 0;

    wal_name_print(text, name);
    uint64_t began = clock_mono_ns();
    if (renameat(wal->dir_fd, WAL_TMP_NAME, wal->dir_fd, text) != 0)
        err = err_errno(&why, errno, "%s: rename to %s", wal->path, text);
    /* The name has to be durable before anything in the segment is
     * acknowledged. */
    else if (!wal->options.unsafe_no_fsync)
        err = wal_fd_sync_dir(wal->dir_fd, wal->dir, &why);
    if (err < 0)
        return wal_fail(wal, err, &why, msg);
    metric_observe(wal->metrics->fsync,
                   (double)(clock_mono_ns() - began) / NS_PER_S);
    free(wal->path);
    wal->path = wal_segment_path(wal->dir, name);
    return 0;
}

/* Finishes the full segment and starts the next. The new one is renamed only
 * after its leading records are durable, so a segment that lacks them is
 * damaged, not torn. */
static int cut_segment(struct wal *wal, struct errmsg *msg)
{
    struct wal_name name = {wal->seq + 1, wal->last_index + 1};
    struct errmsg why;
    int fd;
    int err = finish_segment(wal, msg);

    if (err < 0)
        return err;
    err = wal_prealloc_take(&wal->prealloc, &fd, &why);
    if (err < 0)
        return wal_fail(wal, err, &why, msg);
    wal_push_segment(wal, name, fd, wal->options.segment_bytes);
    free(wal->path);
    wal->path = mem_strdup(wal->prealloc.path);
    err = wal_set_end(wal, 0, &why);
    if (err < 0)
        return wal_fail(wal, err, &why, msg);
    wal_put_head(wal);
    if (wal->hard_state.term != 0)
        append_state(wal);
    /* wal_sync is not used here, because it would advance `synced`. wal_scrub
     * could then look for the segment before it is renamed, and report it as
     * missing. */
    err = wal_flush(wal, msg);
    if (err == 0)
        err = wal_datasync(wal, msg);
    if (err == 0)
        err = publish_segment(wal, name, msg);
    if (err < 0)
        return err;
    wal->synced = wal->offset + wal->len;
    wal_prealloc_start(&wal->prealloc);
    log_info("created a new WAL segment", LOG_STR("path", wal->path));
    return 0;
}

/* ---- batches ------------------------------------------------------------- */

/* Returns true if the last state record written since the WAL was opened equals
 * the current hard state. */
static bool is_recorded(const struct wal *wal)
{
    const struct raft_hard_state *now = &wal->hard_state;

    return now->term == wal->recorded.term && now->vote == wal->recorded.vote &&
           now->commit == wal->recorded.commit;
}

/* Writes the hard state before `entry`, unless it is already recorded. A torn
 * write must not leave an entry without the term in which it was accepted. The
 * commit index is capped below `entry`, because a torn write must not leave a
 * commit index without its entries either. */
static void append_state_before(struct wal *wal, const struct raft_entry *entry)
{
    uint64_t commit = wal->hard_state.commit;

    if (commit >= entry->index)
        wal->hard_state.commit = entry->index - 1;
    if (!is_recorded(wal))
        append_state(wal);
    wal->hard_state.commit = commit;
}

static int append_entries(struct wal *wal, const struct raft_entry *entries,
                          size_t count, struct errmsg *msg)
{
    for (size_t i = 0; i < count; i++) {
        const struct raft_entry *entry = &entries[i];
        uint8_t *p;

        /* A configuration change is written after the hard state that commits
         * the previous change. Otherwise, after a torn write, this member might
         * apply neither change and lead with an outdated configuration. */
        if (i > 0 && entry->type != RAFT_ENTRY_NORMAL &&
            wal->hard_state.commit >= entries[0].index) {
            MARK_RARE("wal: commit index precedes a configuration change");
            append_state_before(wal, entry);
        }
        p = wal_buf_reserve(wal, (size_t)entry->len + RAFTPB_ENTRY_HEAD_MAX +
                                     WAL_RECORD_OVERHEAD);
        p = wal_record_put_entry(p, &wal->crc, entry);
        wal->len = (size_t)(p - wal->buf);
        wal->last_index = entry->index;
        /* This write needs no sync. One later sync covers the whole batch. */
        if (wal->len >= BUF_FLUSH_BYTES) {
            int err = wal_flush(wal, msg);
            if (err < 0)
                return err;
        }
    }
    return 0;
}

static int end_of_batch(struct wal *wal, struct errmsg *msg)
{
    uint64_t end = wal->offset + wal->len;

    /* A new segment starts only between batches, so a segment can exceed its
     * limit. */
    if (end >= wal->limit)
        return cut_segment(wal, msg);
    if (end >= wal->fill_at) {
        wal_prealloc_fill(&wal->prealloc);
        wal->fill_at = UINT64_MAX;
    }
    return 0;
}

int wal_append(struct wal *wal, const struct wal_batch *batch,
               struct errmsg *msg)
{
    const struct raft_snapshot *snapshot = batch->snapshot;
    const struct raft_hard_state *hs = batch->hard_state;
    bool has_state = hs != NULL && (hs->term | hs->vote | hs->commit) != 0;
    int err = wal_still_good(wal, msg);

    if (err < 0)
        return err;
    if (wal->observer.before_append != NULL)
        wal->observer.before_append(wal->observer.arg, batch);
    if (snapshot != NULL)
        wal_put_snapshot(wal, snapshot->index, snapshot->term,
                         &snapshot->conf_state);
    if (has_state)
        wal->hard_state = *hs;
    if (has_state && batch->entry_count > 0)
        append_state_before(wal, &batch->entries[0]);
    err = append_entries(wal, batch->entries, batch->entry_count, msg);
    if (err < 0)
        return err;
    if (has_state &&
        (batch->entry_count == 0 || hs->commit >= batch->entries[0].index))
        append_state(wal);
    return has_state || batch->entry_count > 0 ? end_of_batch(wal, msg) : 0;
}
