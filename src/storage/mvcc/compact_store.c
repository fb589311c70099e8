/* Deletes compacted records from the store, and computes the compaction's hash.
 *
 * The CRC list (crc_list.h) has the records that the previous compaction kept
 * below its revision. Those that the index has dropped are deleted by their
 * revision, and the list supplies the hash of the rest. A scan then reads each
 * newer record, and deletes or keeps it. After startup or mvcc_swap the list is
 * empty, so the scan begins at the first record. */
#include "compaction.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/rare.h"
#include "record.h"
#include <stdlib.h>

/* A step ends once it has read or deleted this many bytes of records: twice the
 * size of a flush batch. */
#define STEP_BYTES ((uint64_t)32 << 20)

struct store_step {
    struct compaction *c;
    uint64_t deleted_max;
    uint64_t bytes;
    bool is_full;
};

void compaction_begin_store(struct compaction *c)
{
    struct mvcc *mvcc = c->mvcc;

    if (c->n_dropped > 0)
        qsort(c->dropped, c->n_dropped, sizeof(c->dropped[0]), rev_compare);
    hasher_init(&c->hasher, c->request.prev, c->request.rev, c->any_kept);
    c->hasher.is_empty = !c->any_live;
    /* If no key is live, the hash or its alternative covers the dropped records too.
     * The list is then discarded, and the scan reads all records. */
    if (c->any_live) {
        c->listed = mvcc->listed;
        c->next.main = mvcc->listed_below;
    } else {
        crc_list_clear(&mvcc->listed);
    }
    /* The compaction now owns the list. If it fails, mvcc is left without
     * one. */
    mvcc->listed = (struct crc_list){0};
    mvcc->listed_below = 0;
    c->phase = COMPACTION_LISTED;
}

/* ---- listed records ---- */

/* Returns whether there is an i-th dropped revision, and the list covers it. */
static bool is_listed(const struct compaction *c, size_t i)
{
    return i < c->n_dropped && c->dropped[i].main < c->next.main;
}

/* The keys are encoded without the tombstone marker. The list holds only puts,
 * because a compaction keeps no tombstone below its revision. */
static void delete_listed(struct store_step *step, struct store_txn *txn,
                          size_t budget)
{
    struct compaction *c = step->c;
    uint8_t space[REV_KEY_MAX];
    size_t end = c->past;

    for (; is_listed(c, end) && end - c->past < budget; end++)
        store_txn_prefetch(
            txn, rev_encode((struct rev_key){.rev = c->dropped[end]}, space));
    while (c->err == 0 && c->past < end && step->bytes < STEP_BYTES) {
        struct rev_key at = {.rev = c->dropped[c->past++]};

        MARK_RARE("mvcc: compaction deletes a listed record");
        step->bytes += crc_list_move(&c->kept, &c->listed, at.rev);
        c->err = store_txn_delete(txn, STORE_KEY, rev_encode(at, space));
        c->visited++;
        c->deleted++;
    }
    if (is_listed(c, c->past))
        return;
    (void)crc_list_move(&c->kept, &c->listed, c->next);
    c->hasher.crc = crc_list_sum(&c->kept, c->hasher.crc);
    c->phase = COMPACTION_SCAN;
}

/* ---- newer records ---- */

/* Returns whether the compaction keeps a record. Must be called in ascending
 * revision order. */
static bool keeps_revision(struct compaction *c, const struct rev_key *at)
{
    /* Every older tombstone is deleted, including one for an already deleted
     * key, which the index has never held. */
    if (at->tombstone && at->rev.main < c->request.rev)
        return false;
    while (c->past < c->n_dropped &&
           rev_compare(&c->dropped[c->past], &at->rev) < 0)
        c->past++;
    return c->past == c->n_dropped ||
           rev_compare(&c->dropped[c->past], &at->rev) != 0;
}

static void list_record(struct compaction *c, struct mvcc_rev rev,
                        struct bytes key, struct bytes record)
{
    struct crc_entry entry = {
        .rev = rev,
        .len = key.len + record.len,
        .crc = crc32c(crc32c(0, key.data, key.len), record.data, record.len)};

    crc_list_append(&c->kept, &entry);
}

static enum store_verdict judge_revision(void *arg, struct bytes key,
                                         struct bytes record)
{
    struct store_step *step = arg;
    struct compaction *c = step->c;
    struct rev_key at;
    bool kept;

    if (rev_decode(key, &at) != 0) {
        c->err = ERR_CORRUPT;
        return STORE_STOP;
    }
    if (at.rev.main > c->request.rev)
        return STORE_STOP;
    step->is_full =
        c->deleted >= step->deleted_max || step->bytes >= STEP_BYTES;
    if (step->is_full)
        return STORE_STOP;
    c->visited++;
    step->bytes += key.len + record.len;
    c->next = (struct mvcc_rev){at.rev.main, at.rev.sub + 1};
    kept = keeps_revision(c, &at);
    hasher_add(&c->hasher, &at, kept, key, record);
    /* Records of the compaction's own revision are not listed. The next
     * compaction scans them again, to delete their tombstones. */
    if (kept && at.rev.main < c->request.rev)
        list_record(c, at.rev, key, record);
    c->deleted += !kept;
    return kept ? STORE_KEEP : STORE_DROP;
}

bool compaction_step_store(struct compaction *c, struct store_txn *txn,
                           size_t budget)
{
    struct store_step step = {.c = c, .deleted_max = c->deleted + budget};
    uint8_t space[REV_KEY_MAX];
    struct bytes from;

    if (c->phase == COMPACTION_LISTED)
        delete_listed(&step, txn, budget);
    if (c->err < 0 || c->phase == COMPACTION_LISTED)
        return c->err < 0;
    from = rev_encode((struct rev_key){.rev = c->next}, space);
    if (store_txn_scan(txn, STORE_KEY, from, judge_revision, &step) < 0 ||
        c->err < 0)
        return true;
    if (step.is_full)
        return false;
    /* finishedCompactRev commits with the last deletions, so it is never on
     * disk before them. */
    c->err = store_txn_put(
        txn, STORE_META, bytes_of(META_FINISHED, sizeof(META_FINISHED) - 1),
        rev_encode((struct rev_key){.rev = {c->request.rev, 0}}, space));
    return true;
}
