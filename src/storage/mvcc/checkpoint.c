/* Schedules index checkpoints: one is written when startup would otherwise have many
 * records to read. */
#include "checkpoint.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <stdlib.h>

/* A checkpoint is due when the records since the last one exceed the number of
 * keys divided by BEHIND_PART. Shutdown uses a lower threshold, because the
 * next startup is near. */
#define BEHIND_PART 16
#define BEHIND_PART_STOP 64

static bool is_due(struct mvcc *mvcc, uint64_t part)
{
    const struct checkpoint *c = &mvcc->checkpoint;
    /* Count records, not revisions: one transaction can write many records. */
    uint64_t behind = atomic_load(&mvcc->counters.records) - c->records;
    /* Startup cannot use a checkpoint that a compaction has passed. A new
     * checkpoint is therefore due when the compacted revision has moved more
     * than halfway from c->compacted to c->revision. */
    int64_t compacted = mvcc_compacted(mvcc);

    return c->revision < 0 || c->generation != store_generation(mvcc->store) ||
           compacted - c->compacted > c->revision - compacted ||
           behind > mvcc_stats(mvcc).keys / part;
}

static void write_due(struct mvcc *mvcc, struct checkpoint_pace pace)
{
    uint64_t begin = clock_mono_ns();
    struct errmsg msg;
    int err = checkpoint_write(mvcc, pace, &msg);

    if (err == 0)
        log_info("wrote an index checkpoint",
                 LOG_STR("path", mvcc->checkpoint.path),
                 LOG_I64("revision", mvcc->checkpoint.revision),
                 LOG_NS("took", clock_mono_ns() - begin));
    /* These errors are not logged: a compaction is running or has passed the
     * checkpoint's revision, a snapshot has replaced the store, or the member
     * is stopping. Unless it is stopping, the checkpoint thread checks again
     * after its interval. */
    else if (err != ERR_BUSY && err != ERR_CANCELED && err != ERR_STOPPED)
        log_warn("failed to write an index checkpoint; no data is "
                 "lost, but the next startup may be slower",
                 LOG_STR("path", mvcc->checkpoint.path),
                 LOG_STR("error", msg.text));
}

/* Sleeps for the checkpoint interval. Returns false if the thread must stop. */
static bool wait_interval(struct mvcc *mvcc)
{
    struct checkpoint *c = &mvcc->checkpoint;
    uint64_t until = clock_mono_ns() + mvcc->config.checkpoint_ns;
    struct timespec ts = {
        .tv_sec = (time_t)(until / NS_PER_S),
        .tv_nsec = (long)(until % NS_PER_S),
    };
    int err = 0;

    CHECK(pthread_mutex_lock(&c->lock) == 0);
    while (!atomic_load(&c->stop) && err == 0)
        err = pthread_cond_timedwait(&c->wake, &c->lock, &ts);
    CHECK(pthread_mutex_unlock(&c->lock) == 0);
    return !atomic_load(&c->stop);
}

/* This thread keeps its normal priority. It holds the index lock, so a lower
 * priority would delay the event loop. */
static void *keep_checkpoints(void *arg)
{
    struct mvcc *mvcc = arg;

    (void)pthread_setname_np(pthread_self(), "checkpoint");
    while (wait_interval(mvcc))
        if (is_due(mvcc, BEHIND_PART))
            write_due(mvcc,
                      (struct checkpoint_pace){.stop = &mvcc->checkpoint.stop});
    return NULL;
}

void checkpoint_start(struct mvcc *mvcc)
{
    struct checkpoint *c = &mvcc->checkpoint;
    pthread_condattr_t attr;

    CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
    CHECK(pthread_condattr_init(&attr) == 0);
    CHECK(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
    CHECK(pthread_cond_init(&c->wake, &attr) == 0);
    CHECK(pthread_condattr_destroy(&attr) == 0);
    CHECK(pthread_create(&c->thread, NULL, keep_checkpoints, mvcc) == 0);
    c->running = true;
}

void checkpoint_stop(struct mvcc *mvcc)
{
    struct checkpoint *c = &mvcc->checkpoint;

    if (!c->running)
        return;
    CHECK(pthread_mutex_lock(&c->lock) == 0);
    atomic_store(&c->stop, true);
    CHECK(pthread_cond_signal(&c->wake) == 0);
    CHECK(pthread_mutex_unlock(&c->lock) == 0);
    CHECK(pthread_join(c->thread, NULL) == 0);
    CHECK(pthread_cond_destroy(&c->wake) == 0);
    CHECK(pthread_mutex_destroy(&c->lock) == 0);
    if (is_due(mvcc, BEHIND_PART_STOP))
        write_due(mvcc, (struct checkpoint_pace){.hurry = true});
}

static char *path_in(const char *dir)
{
    return mem_printf("%s/" CHECKPOINT_FILE, dir);
}

bool mvcc_has_checkpoint(const char *dir)
{
    char *path = path_in(dir);
    bool has = file_exists(path);

    free(path);
    return has;
}

void mvcc_drop_checkpoint(const char *dir)
{
    char *path = path_in(dir);
    struct errmsg msg;

    if (file_remove_tree(path, &msg) < 0 || file_sync_dir(dir, &msg) < 0)
        log_warn("failed to remove an index checkpoint; delete the"
                 " file manually",
                 LOG_STR("path", path), LOG_STR("error", msg.text));
    free(path);
}

int mvcc_checkpoint(struct mvcc *mvcc, struct errmsg *msg)
{
    return checkpoint_write(mvcc, (struct checkpoint_pace){.hurry = true}, msg);
}
