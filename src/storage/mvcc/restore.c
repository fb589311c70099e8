/* Builds the index at startup, from a checkpoint and the newer records, or from all
 * records. */
#include "restore.h"

#include "checkpoint.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "compact.h"
#include "records.h"

struct restore {
    struct mvcc *mvcc;
    struct errmsg *msg;
    struct checkpoint_at at;
    struct checkpoint_found had; /* from the checkpoint; zeros: none */
    /* the store has a record of the checkpoint's revision */
    bool met;
    /* records added to the index after the checkpoint */
    uint64_t records;
    int64_t last; /* the newest main revision read */
    bool leases;  /* some key may have a lease */
};

/* Adds a record to the index. A key's first record supplies its create revision
 * and version, because its earlier revisions may be compacted. A tombstone has
 * neither. */
static void index_record(struct restore *r, const struct record_head *head)
{
    bool tombstone = head->at.tombstone;
    struct item_rev rev = {.main = head->at.rev.main,
                           .sub = (uint32_t)head->at.rev.sub,
                           .bytes = tombstone ? 0 : head->bytes,
                           .created = tombstone ? 0 : head->create_rev,
                           .version = tombstone ? 1 : head->version,
                           .tombstone = tombstone};
    int64_t lease = tombstone ? 0 : head->lease;

    r->leases = r->leases || lease != 0;
    /* A second tombstone changes nothing, and etcd skips it too. */
    if (!index_add(&r->mvcc->index, head->key, &rev, lease))
        log_warn("skipped a tombstone for a key that is already "
                 "deleted",
                 LOG_I64("revision", rev.main));
}

/* The records of the checkpoint's own revision are already in the index. They
 * are read only to confirm that the store has that revision. */
static void take_record(struct restore *r, const struct record_head *head)
{
    r->last = head->at.rev.main;
    if (r->had.revision > 0 && r->last == r->had.revision) {
        r->met = true;
        return;
    }
    r->records++;
    index_record(r, head);
}

/* Another thread reads and validates the records, while this one adds them to
 * the index. */
static int take_records(struct restore *r, struct store_reader *reader)
{
    struct records *records = records_open(reader, r->had.revision, r->msg);
    const struct record_head *heads;
    size_t n;
    int err;

    while ((err = records_next(records, &heads, &n)) == 0 && n > 0)
        for (size_t i = 0; i < n; i++)
            take_record(r, &heads[i]);
    /* The keys in `heads` are invalid after this call. The index has its own
     * copies. */
    records_close(records);
    return err;
}

/* ---- from a checkpoint ---- */

/* Checks the checkpoint against the store. Unless a compaction was interrupted,
 * the index should have one revision per record of the store. If the counts
 * differ, the checkpoint is not used. */
static int check_counts(struct restore *r, struct store_reader *reader)
{
    uint64_t stored = store_count(reader, STORE_KEY);
    uint64_t known = r->had.revisions + r->records;
    int64_t rev = r->had.revision;

    /* Revision 1 has no record, because the first write is revision 2. The
     * records of the compacted revision may have been deleted. */
    if (!r->met && rev > 1 && rev > r->at.scheduled)
        return err_set(r->msg, ERR_INVALID,
                       "the store does not contain the checkpoint's "
                       "revision");
    if (r->at.finished == r->at.scheduled && stored != known)
        return err_set(r->msg, ERR_INVALID,
                       "the checkpoint yields %llu revisions, but the "
                       "store has %llu",
                       (unsigned long long)known, (unsigned long long)stored);
    return 0;
}

static int use_checkpoint(struct restore *r, struct store_reader *reader)
{
    struct mvcc *mvcc = r->mvcc;
    int err = checkpoint_read(mvcc, r->at, &r->had, r->msg);

    if (err < 0)
        return err;
    r->leases = r->had.leases;
    r->last = r->had.revision;
    err = take_records(r, reader);
    return err == 0 ? check_counts(r, reader) : err;
}

/* Returns false if there is no usable checkpoint. The caller then reads all
 * records, which also reports any damage in the store. */
static bool try_checkpoint(struct restore *r, struct store_reader *reader)
{
    struct mvcc *mvcc = r->mvcc;
    const char *path = mvcc->checkpoint.path;
    uint64_t begin = clock_mono_ns();
    int err;

    if (mvcc->checkpoint.dir == NULL)
        return false;
    err = use_checkpoint(r, reader);
    if (err == 0) {
        MARK_RARE("mvcc: index is loaded from a checkpoint");
        log_info("loaded the index from its checkpoint", LOG_STR("path", path),
                 LOG_I64("checkpoint-revision", r->had.revision),
                 LOG_U64("records-behind-it", r->records),
                 LOG_NS("took", clock_mono_ns() - begin));
        return true;
    }
    if (err != ERR_NOTFOUND) {
        MARK_RARE("mvcc: checkpoint is rejected");
        log_warn("ignored the index checkpoint; rebuilding the "
                 "index from all records",
                 LOG_STR("path", path), LOG_STR("reason", r->msg->text));
        /* Delete the file. After new writes, a store that has lost records
         * could pass the checks, although its records differ from the
         * checkpoint's. */
        mvcc_drop_checkpoint(mvcc->checkpoint.dir);
    }
    index_close(&mvcc->index);
    index_init(&mvcc->index);
    mvcc->checkpoint.stamp = 0;
    mvcc->checkpoint.revision = -1;
    *r = (struct restore){.mvcc = mvcc, .msg = r->msg, .at = r->at};
    return false;
}

/* ---- building the index ---- */

static void attach_leases(const struct index *index, mvcc_lease_cb lease,
                          void *arg)
{
    struct index_cursor cursor;
    struct buf key = {0};
    const struct item *item;

    index_seek(index, bytes_of("", 0), false, bytes_of(NULL, 0), &cursor);
    while ((item = index_next(&cursor)) != NULL) {
        if (item_lease(item) == 0)
            continue;
        key.len = 0;
        index_key(&cursor, &key);
        lease(arg, item_lease(item), bytes_of(key.data, key.len));
    }
    buf_close(&key);
}

/* Reads a revision from the meta bucket. Sets *rev to -1 if the record is
 * absent. */
static int read_rev(struct store_reader *reader, const char *name, size_t len,
                    int64_t *rev, struct errmsg *msg)
{
    struct bytes value;
    struct rev_key at = {0};
    int err = store_get(reader, STORE_META, bytes_of(name, len), &value);

    *rev = -1;
    if (err == ERR_NOTFOUND)
        return 0;
    if (err == 0 && rev_decode(value, &at) != 0)
        err = ERR_CORRUPT;
    if (err < 0)
        return err_set(msg, err, "bucket meta, %s: %s", name, err_text(err));
    *rev = at.rev.main;
    return 0;
}

static int read_key_bucket(struct restore *r, struct store_reader *reader)
{
    int err = read_rev(reader, META_FINISHED, sizeof(META_FINISHED) - 1,
                       &r->at.finished, r->msg);

    if (err == 0)
        err = read_rev(reader, META_SCHEDULED, sizeof(META_SCHEDULED) - 1,
                       &r->at.scheduled, r->msg);
    if (err < 0)
        return err;
    atomic_store(&r->mvcc->finished, r->at.finished);
    atomic_store(&r->mvcc->compacted, r->at.finished);
    return try_checkpoint(r, reader) ? 0 : take_records(r, reader);
}

int restore_index(struct mvcc *mvcc, mvcc_lease_cb lease, void *arg,
                  int64_t *scheduled, struct errmsg *msg)
{
    struct store_reader *reader = mvcc->own->store;
    struct errmsg unread;
    struct restore r = {.mvcc = mvcc, .msg = msg != NULL ? msg : &unread};
    int64_t rev;
    int err = store_read_begin(reader);

    if (err < 0)
        return err_set(msg, err, "read the store: %s", err_text(err));
    err = read_key_bucket(&r, reader);
    store_read_end(reader);
    if (err < 0)
        return err;
    if (r.leases && lease != NULL)
        attach_leases(&mvcc->index, lease, arg);

    /* A compaction may have deleted the records of the newest revisions, so the
     * current revision is at least that of the last compaction. */
    rev = r.last > 1 ? r.last : 1;
    if (rev < r.at.finished)
        rev = r.at.finished;
    if (rev < r.at.scheduled)
        rev = r.at.scheduled;
    *scheduled = r.at.scheduled;
    atomic_store(&mvcc->revision, rev);
    atomic_store(&mvcc->counters.keys, index_node_usage(mvcc->index.root).keys);
    atomic_store(&mvcc->counters.records, r.records);
    return 0;
}
