/* Opens, closes and swaps the MVCC state, and reports its revisions and statistics. */
#include "checkpoint.h"
#include "compact.h"

#include "chorad/base/check.h"
#include "chorad/base/defaults.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include "restore.h"
#include <stdlib.h>

#define PIN_STALL_NS (30 * NS_PER_S)
#define PIN_WAIT_NS (600 * NS_PER_S)

static struct mvcc *new_mvcc(struct store *store,
                             const struct mvcc_config *config)
{
    struct mvcc *mvcc = mem_zalloc(sizeof(*mvcc));
    pthread_rwlockattr_t attr;

    mvcc->store = store;
    if (config != NULL)
        mvcc->config = *config;
    if (mvcc->config.compact_batch == 0)
        mvcc->config.compact_batch = DEFAULT_COMPACT_BATCH;
    if (mvcc->config.compact_pause_ns == 0)
        mvcc->config.compact_pause_ns = DEFAULT_COMPACT_PAUSE_NS;
    if (mvcc->config.pin_stall_ns == 0)
        mvcc->config.pin_stall_ns = PIN_STALL_NS;
    if (mvcc->config.pin_wait_ns == 0)
        mvcc->config.pin_wait_ns = PIN_WAIT_NS;
    atomic_init(&mvcc->revision, 1);
    atomic_init(&mvcc->compacted, -1);
    atomic_init(&mvcc->finished, -1);
    atomic_init(&mvcc->expedited, -1);
    atomic_init(&mvcc->overtaking, -1);
    atomic_init(&mvcc->epoch, 1);
    mvcc->checkpoint.revision = -1;
    if (mvcc->config.checkpoint_dir != NULL) {
        mvcc->checkpoint.dir = mem_strdup(mvcc->config.checkpoint_dir);
        mvcc->checkpoint.path =
            mem_printf("%s/" CHECKPOINT_FILE, mvcc->checkpoint.dir);
    }

    /* Prefer writers, so that many readers cannot starve the event loop. */
    pthread_rwlockattr_init(&attr);
    pthread_rwlockattr_setkind_np(&attr,
                                  PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&mvcc->lock, &attr);
    pthread_rwlockattr_destroy(&attr);
    pthread_mutex_init(&mvcc->readers_lock, NULL);
    list_init(&mvcc->readers);
    pthread_mutex_init(&mvcc->hash_lock, NULL);
    pthread_mutex_init(&mvcc->pin_lock, NULL);
    list_init(&mvcc->pins);
    page_counts_init(&mvcc->page_counts);
    index_init(&mvcc->index);
    return mvcc;
}

static void free_mvcc(struct mvcc *mvcc)
{
    if (mvcc->own != NULL)
        mvcc_reader_close(mvcc->own);
    /* AddressSanitizer builds always free the index, which would otherwise be
     * reported as a leak. */
    if (!mvcc->config.ends_process || MEM_ALWAYS_ALONE)
        index_close(&mvcc->index);
    tail_close(&mvcc->tail);
    crc_list_clear(&mvcc->listed);
    page_counts_close(&mvcc->page_counts);
    free(mvcc->txn.changes);
    free(mvcc->checkpoint.dir);
    free(mvcc->checkpoint.path);
    CHECK(list_is_empty(&mvcc->pins));
    pthread_mutex_destroy(&mvcc->pin_lock);
    pthread_mutex_destroy(&mvcc->hash_lock);
    pthread_mutex_destroy(&mvcc->readers_lock);
    pthread_rwlock_destroy(&mvcc->lock);
    free(mvcc);
}

/* Logs the restored state, and restarts a compaction that was interrupted. */
static void resume(struct mvcc *mvcc)
{
    int64_t finished = atomic_load(&mvcc->finished);
    int64_t scheduled = mvcc->scheduled;

    if (finished >= 0)
        log_info("restored last compact revision",
                 LOG_STR("meta-bucket-name-key", META_FINISHED),
                 LOG_I64("restored-compact-revision", finished));
    log_info("kvstore restored", LOG_I64("current-rev", mvcc_revision(mvcc)));
    if (scheduled <= finished)
        return;
    /* Refuse reads below the scheduled revision, as before the interruption.
     * Some of their records may already be deleted. */
    atomic_store(&mvcc->compacted, scheduled);
    if (mvcc->config.only_reads)
        return;
    /* `complete` stays false, so this compaction's hash is not stored: it would
     * lack the records that were already deleted. */
    compact_start(
        mvcc, &(struct compact_request){.rev = scheduled, .prev = finished});
    MARK_RARE("mvcc: startup resumes a compaction");
    log_info("resume scheduled compaction",
             LOG_I64("scheduled-compact-revision", scheduled));
}

int mvcc_open(struct store *store, const struct mvcc_config *config,
              mvcc_lease_cb lease, void *arg, struct mvcc **out,
              struct errmsg *msg)
{
    struct mvcc *mvcc = new_mvcc(store, config);
    int err = mvcc_reader_open(mvcc, &mvcc->own);

    if (err < 0) {
        err_set(msg, err, "read the store: %s", err_text(err));
        goto err_after_new;
    }
    err = restore_index(mvcc, lease, arg, &mvcc->scheduled, msg);
    if (err < 0)
        goto err_after_new;
    /* An interrupted compaction may have removed records, so its revision
     * counts as pruned. */
    atomic_store(&mvcc->pruned, mvcc->scheduled > mvcc_compacted(mvcc)
                                    ? mvcc->scheduled
                                    : mvcc_compacted(mvcc));
    if (!mvcc->config.aside) {
        resume(mvcc);
        metrics_open(mvcc);
    }
    if (mvcc->checkpoint.dir != NULL && mvcc->config.checkpoint_ns > 0)
        checkpoint_start(mvcc);
    *out = mvcc;
    return 0;

err_after_new:
    free_mvcc(mvcc);
    return err;
}

void mvcc_close(struct mvcc *mvcc)
{
    checkpoint_stop(mvcc);
    metrics_close(mvcc);
    free_mvcc(mvcc);
}

static void copy_i64(_Atomic int64_t *to, const _Atomic int64_t *from)
{
    atomic_store(to, atomic_load(from));
}

void mvcc_swap(struct mvcc *mvcc, struct mvcc *with, struct store *with_store)
{
    struct index index;

    /* The store has been flushed, so the tail holds no record of the old
     * contents. */
    CHECK(!mvcc->txn.open && mvcc->tail.len == 0 && with->tail.len == 0);
    pthread_rwlock_wrlock(&mvcc->lock);
    index = mvcc->index;
    mvcc->index = with->index;
    with->index = index;
    /* The flush thread, which owns `listed`, is parked. A worker frees the old
     * list when it closes `with`. */
    with->listed = mvcc->listed;
    mvcc->listed = (struct crc_list){0};
    mvcc->listed_below = 0;
    copy_i64(&mvcc->compacted, &with->compacted);
    copy_i64(&mvcc->pruned, &with->pruned);
    copy_i64(&mvcc->finished, &with->finished);
    copy_i64(&mvcc->revision, &with->revision);
    copy_i64(&mvcc->counters.keys, &with->counters.keys);
    atomic_fetch_add(&mvcc->counters.added_bytes,
                     mvcc_usage_bytes(index_node_usage(mvcc->index.root)));
    mvcc->scheduled = with->scheduled;
    atomic_store(&mvcc->compaction_failed, false);
    /* Switch the store under the index lock. A reader of the new index then
     * reads the new store. A reader that has searched the old index also finds
     * its records in the new store, unless they are compacted there. */
    store_replaced(mvcc->store, with_store);
    atomic_fetch_add(&mvcc->swaps, 1);
    pthread_rwlock_unlock(&mvcc->lock);
    resume(mvcc);
}

void mvcc_flushed(struct mvcc *mvcc, uint64_t seq)
{
    struct tail old = {0};
    bool trimmed;

    pthread_rwlock_wrlock(&mvcc->lock);
    /* Trim the tail before waiting for readers. Later readers then find the
     * records in the store. */
    trimmed = tail_trim(&mvcc->tail, seq, &old);
    pthread_rwlock_unlock(&mvcc->lock);
    tail_close(&old);
    /* The store frees the records' memory when this returns. */
    if (trimmed)
        readers_wait(mvcc);
}

int64_t mvcc_revision(const struct mvcc *mvcc)
{
    return atomic_load(&mvcc->revision);
}

int64_t mvcc_compacted(const struct mvcc *mvcc)
{
    return atomic_load(&mvcc->compacted);
}

uint64_t mvcc_swaps(const struct mvcc *mvcc)
{
    return atomic_load(&mvcc->swaps);
}

int64_t mvcc_pruned(const struct mvcc *mvcc)
{
    return atomic_load(&mvcc->pruned);
}

struct mvcc_stats mvcc_stats(struct mvcc *mvcc)
{
    struct mvcc_stats stats;

    pthread_rwlock_rdlock(&mvcc->lock);
    stats = (struct mvcc_stats){
        .keys = mvcc->index.len,
        .index_bytes = mvcc->index.memory,
        .tail_records = mvcc->tail.len,
    };
    pthread_rwlock_unlock(&mvcc->lock);
    return stats;
}
