/* Creates the WAL of a new data directory. */
#include "cmd/offline.h"

/* The maximum number of entries in one wal_append. */
#define CHUNK 1000

static int append_snapshot(struct wal *wal,
                           const struct raft_snapshot *snapshot,
                           struct errmsg *msg)
{
    struct wal_batch batch = {.snapshot = snapshot};

    return snapshot != NULL ? wal_append(wal, &batch, msg) : 0;
}

static int append_source_entry(void *wal, const struct raft_entry *entry,
                               struct errmsg *msg)
{
    return wal_append(
        wal, &(struct wal_batch){.entries = entry, .entry_count = 1}, msg);
}

/* Writes the records in the order that a running member would: the snapshot
 * record that precedes the entries, the entries, the hard state and the newest
 * snapshot record. */
static int append_all(struct wal *wal, const struct new_log *log,
                      struct errmsg *msg)
{
    /* The hard state follows the entries, because its commit index refers to
     * them. */
    struct wal_batch end = {.hard_state = &log->hard_state};
    struct wal_visit copy = {.entry = append_source_entry, .arg = wal};
    int err = append_snapshot(wal, log->before, msg);

    if (err == 0 && log->source != NULL)
        err = wal_contents_visit(log->source, &copy, msg);
    for (size_t i = 0; i < log->entry_count && err == 0; i += CHUNK) {
        size_t left = log->entry_count - i;
        struct wal_batch batch = {
            .entries = log->entries + i,
            .entry_count = left < CHUNK ? left : CHUNK,
        };

        err = wal_append(wal, &batch, msg);
    }
    if (err == 0)
        err = wal_append(wal, &end, msg);
    return err == 0 ? append_snapshot(wal, log->after, msg) : err;
}

int new_log_write(const struct new_log *log, struct errmsg *msg)
{
    struct wal *wal;
    int err = wal_create(&wal, log->dir, NULL, &log->metadata, msg);
    int closed;

    if (err < 0)
        return err;
    err = append_all(wal, log, msg);
    closed = wal_close(wal, err == 0 ? msg : NULL);
    return err < 0 ? err : closed;
}
