/* Collects the entries of a replay and gives access to them. With `tail_only`,
 * older committed entries are skipped: they are dropped from memory, and read
 * from their segments again when needed. */
#include "map.h"

#include "chorad/base/rare.h"
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Estimated memory that a kept entry takes beyond its payload, here and in
 * Raft's log. */
#define KEPT_OVERHEAD_BYTES 128

void wal_contents_close(struct wal_contents *contents)
{
    for (size_t i = 0; i < contents->entry_count; i++)
        raft_entry_unref(&contents->entries[i]);
    free(contents->entries);
    wal_map_free(contents->map);
    for (size_t i = 0; i < contents->snapshot_count; i++)
        raft_conf_state_close(&contents->snapshots[i].conf_state);
    free(contents->snapshots);
    raft_conf_state_close(&contents->snapshot.conf_state);
    *contents = (struct wal_contents){0};
}

/* Returns the index before entries[0]. */
static uint64_t last_skipped(const struct wal_contents *c)
{
    return c->snapshot.index + c->skipped;
}

uint64_t wal_contents_last(const struct wal_contents *contents)
{
    return last_skipped(contents) + contents->entry_count;
}

uint64_t wal_contents_term(const struct wal_contents *contents, uint64_t index)
{
    if (index < contents->snapshot.index || index > wal_contents_last(contents))
        return 0;
    if (index == contents->snapshot.index)
        return contents->snapshot.term;
    if (index <= last_skipped(contents))
        return wal_map_find(contents->map, index)->term;
    return contents->entries[index - last_skipped(contents) - 1].term;
}

int wal_contents_check_applied(const struct wal_contents *contents,
                               uint64_t index, uint64_t term,
                               struct errmsg *msg)
{
    uint64_t first = contents->snapshot.index;
    uint64_t last = wal_contents_last(contents);
    uint64_t logged = wal_contents_term(contents, index);

    if (index < first || index > last)
        return err_set(msg, ERR_CORRUPT,
                       "the store ends at entry %" PRIu64
                       ", but the WAL has entries %" PRIu64 " to %" PRIu64,
                       index, first + 1, last);
    if (logged == term)
        return 0;
    return err_set(msg, ERR_CORRUPT,
                   "entry %" PRIu64 " has term %" PRIu64
                   " in the WAL, but term %" PRIu64 " in the store",
                   index, logged, term);
}

/* ---- visiting ---- */

static int visit_skipped(const struct wal_contents *c,
                         const struct wal_visit *visit, struct errmsg *msg)
{
    struct wal_reread *reread = wal_reread_open(c);
    uint64_t index =
        visit->after > c->snapshot.index ? visit->after : c->snapshot.index;
    int err = 0;

    while (err == 0 && index < last_skipped(c)) {
        const struct wal_extent *extent = wal_map_find(c->map, ++index);
        const struct raft_entry *entry;

        if (visit->only_changes && !extent->changes) {
            index = extent->last;
            continue;
        }
        err = wal_reread_entry(reread, index, &entry, msg);
        if (err == 0)
            err = visit->entry(visit->arg, entry, msg);
    }
    wal_reread_close(reread);
    return err;
}

int wal_contents_visit(const struct wal_contents *contents,
                       const struct wal_visit *visit, struct errmsg *msg)
{
    int err = contents->skipped > 0 ? visit_skipped(contents, visit, msg) : 0;

    for (size_t i = 0; i < contents->entry_count && err == 0; i++) {
        const struct raft_entry *entry = &contents->entries[i];

        if (entry->index > visit->after &&
            (!visit->only_changes || entry->type != RAFT_ENTRY_NORMAL))
            err = visit->entry(visit->arg, entry, msg);
    }
    return err;
}

/* ---- collecting ---- */

static void free_kept_entry(struct wal_replay_run *run,
                            struct raft_entry *entry)
{
    run->kept_bytes -= entry->len + (uint64_t)KEPT_OVERHEAD_BYTES;
    raft_entry_unref(entry);
    entry->owner = NULL;
}

void wal_run_truncate(struct wal_replay_run *run, uint64_t index)
{
    struct wal_contents *c = run->contents;

    if (index >= wal_contents_last(c))
        return;
    MARK_RARE("wal: replay drops an overwritten entry");
    wal_run_skip_freed(run);
    while (c->entry_count > 0 && wal_contents_last(c) > index)
        free_kept_entry(run, &c->entries[--c->entry_count]);
    if (index < last_skipped(c))
        c->skipped = index - c->snapshot.index;
    if (c->map != NULL)
        wal_map_truncate(c->map, index);
}

void wal_run_skip_freed(struct wal_replay_run *run)
{
    struct wal_contents *c = run->contents;

    if (run->freed == 0)
        return;
    c->skipped += run->freed;
    c->entry_count -= run->freed;
    memmove(c->entries, c->entries + run->freed,
            c->entry_count * sizeof(c->entries[0]));
    run->freed = 0;
}

/* Returns the number of committed entries after `index`, as far as it is known. */
static uint64_t committed_after(const struct wal_replay_run *run,
                                uint64_t index)
{
    uint64_t commit =
        run->replay->whole ? run->contents->hard_state.commit : run->commit;

    return commit > index ? commit - index : 0;
}

/* Returns true if the entry may be dropped from memory. An entry whose term is
 * lower than its predecessor's is kept, so that raft_new sees it and refuses
 * the log. */
static bool may_skip_entry(const struct wal_replay_run *run,
                           const struct raft_entry *entry)
{
    const struct wal_keep *keep = &run->replay->options.keep;
    uint64_t later = committed_after(run, entry->index);

    return later > 0 &&
           (later >= keep->entries || run->kept_bytes > keep->bytes) &&
           entry->term >= wal_contents_term(run->contents, entry->index - 1);
}

static void keep_only_tail(struct wal_replay_run *run)
{
    struct wal_contents *c = run->contents;

    while (run->freed + 1 < c->entry_count &&
           may_skip_entry(run, &c->entries[run->freed]))
        free_kept_entry(run, &c->entries[run->freed++]);
    /* The array is shifted in steps, so that each entry is moved only a few times. */
    if (run->freed > c->entry_count / 8 + 64)
        wal_run_skip_freed(run);
}

static void map_entry(const struct wal_replay_run *run,
                      const struct raft_entry *entry, uint32_t crc)
{
    struct wal_contents *c = run->contents;
    struct wal_extent extent = {
        .first = entry->index,
        .last = entry->index,
        .term = entry->term,
        .changes = entry->type != RAFT_ENTRY_NORMAL,
        .crc = crc,
        .name = run->name,
        .offset = run->reader.record_offset,
        .end = run->reader.offset,
    };

    if (c->map == NULL)
        c->map = wal_map_new(run->replay->dir);
    wal_map_add(c->map, &extent);
}

void wal_run_add_entry(struct wal_replay_run *run, struct raft_entry entry,
                       uint32_t crc)
{
    const struct wal_options *options = &run->replay->options;
    struct wal_contents *c = run->contents;

    /* With `tail_only`, an entry that may be kept to the end gets its own
     * buffer. A reference to the reader's window would also keep the records
     * around the entry in memory, and `keep.bytes` does not count those. */
    if (entry.len > 0 && options->tail_only &&
        committed_after(run, entry.index) <= options->keep.entries) {
        entry.owner = shared_new(entry.len);
        entry.data = memcpy(entry.owner->data, entry.data, entry.len);
    } else if (entry.len > 0) {
        entry.owner = shared_ref(run->reader.window);
    }
    c->entries = mem_grow(c->entries, &run->entry_cap, c->entry_count + 1,
                          sizeof(entry));
    c->entries[c->entry_count++] = entry;
    run->kept_bytes += entry.len + (uint64_t)KEPT_OVERHEAD_BYTES;
    if (!options->tail_only)
        return;
    map_entry(run, &entry, crc);
    keep_only_tail(run);
}
