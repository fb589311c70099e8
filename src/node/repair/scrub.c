/* Reads the store and the WAL in the background and verifies their checksums, so that
 * damage is found before another member's copy fails too. Each pass has its own thread. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"

#include <time.h>

#define BYTES_PER_S ((uint64_t)8 << 20)
/* One read transaction covers about this many bytes. It ends before the pause
 * that follows, so that it does not keep LMDB from reusing pages. */
#define BATCH_BYTES ((uint64_t)256 << 10)
#define SLEEP_MAX_NS (50 * NS_PER_MS)
/* The first pass starts after at most this long, so that a member that restarts
 * more often than the interval is still scrubbed. */
#define FIRST_DELAY_MAX_NS (600 * NS_PER_S)

struct scrub_cursor {
    struct buf next; /* the first key of the next batch */
    uint64_t records_left;
    uint64_t bytes; /* in this batch */
};

static int pause_scrub(void *arg, uint64_t bytes)
{
    struct scrub *scrub = arg;
    uint64_t left_ns = bytes * NS_PER_S / BYTES_PER_S;

    metric_add(scrub->bytes, (double)bytes);
    pacing_pause(&scrub->since_ns);
    while (!engine_cancels_jobs(scrub->engine)) {
        uint64_t ns = left_ns < SLEEP_MAX_NS ? left_ns : SLEEP_MAX_NS;

        if (ns == 0)
            return 0;
        (void)nanosleep(&(struct timespec){.tv_nsec = (long)ns}, NULL);
        scrub->since_ns += ns;
        left_ns -= ns;
    }
    return ERR_CANCELED;
}

/* The store has verified the record's checksum before this call. */
static int count_scrubbed(void *arg, struct bytes key, struct bytes value)
{
    struct scrub_cursor *cursor = arg;

    if (cursor->records_left == 0)
        return STORE_ENOUGH;
    if (cursor->bytes >= BATCH_BYTES) {
        buf_append(&cursor->next, key.data, key.len);
        return STORE_ENOUGH;
    }
    cursor->records_left--;
    cursor->bytes += key.len + value.len;
    return 0;
}

static int scrub_batch(struct store *store, enum store_bucket bucket,
                       struct scrub_cursor *cursor)
{
    struct buf from = cursor->next;
    struct store_reader *reader = NULL;
    int err = store_reader_open(store, &reader);

    cursor->next = (struct buf){0};
    cursor->bytes = 0;
    if (err == 0)
        err = store_read_begin(reader);
    if (err == 0) {
        /* Without this bound, fast writers could keep a pass from ending. */
        if (from.len == 0)
            cursor->records_left = store_count(reader, bucket);
        err = store_scan_once(reader, bucket, bytes_of(from.data, from.len),
                              count_scrubbed, cursor);
        store_read_end(reader);
    }
    if (reader != NULL)
        store_reader_close(reader);
    buf_close(&from);
    return err < 0 ? err : 0;
}

static int scrub_store(struct scrub *scrub)
{
    int err = 0;

    for (int bucket = 0; bucket < STORE_BUCKETS && err == 0; bucket++) {
        struct scrub_cursor cursor = {0};

        do {
            err = scrub_batch(scrub->domain->store, (enum store_bucket)bucket,
                              &cursor);
            if (err == 0)
                err = pause_scrub(scrub, cursor.bytes);
        } while (err == 0 && cursor.next.len > 0);
        buf_close(&cursor.next);
    }
    return err;
}

static bool is_finding(int err)
{
    return err == ERR_CORRUPT || err == ERR_IO;
}

static int run_scrub(struct engine_thread *thread, struct errmsg *msg)
{
    struct scrub *scrub = container_of(thread, struct scrub, thread);
    const struct wal_scrub wal = {engine_wal(scrub->engine),
                                  scrub->snapshot_index, pause_scrub, scrub};
    int store_err;
    int wal_err;

    pacing_mark_background();
    scrub->since_ns = 0;
    store_err = scrub_store(scrub);
    if (store_err == ERR_CORRUPT) {
        MARK_RARE("repair: scrub finds damage in the store");
        metric_inc(scrub->store_findings);
        log_error("the scrub found damage in the store");
        /* The store calls this hook itself for a wrong checksum, but not for
         * every damaged page. */
        scrub->domain->hooks->corrupt(scrub->domain->arg);
    }
    wal_err = wal_scrub(&wal, msg);
    if (is_finding(wal_err)) {
        MARK_RARE("repair: scrub finds damage in the WAL");
        metric_inc(scrub->wal_findings);
        log_error("the scrub found damage in the WAL",
                  LOG_STR("error", msg->text));
    }
    /* ERR_IO proves nothing about the data: it may be a lack of file descriptors. */
    if (wal_err == 0 || wal_err == ERR_CORRUPT)
        atomic_store(&scrub->wal_damaged, wal_err == ERR_CORRUPT);
    scrub->completed = (store_err == 0 || store_err == ERR_CORRUPT) &&
                       (wal_err == 0 || is_finding(wal_err));
    return 0;
}

static void on_scrub_ended(struct engine_thread *thread)
{
    struct scrub *scrub = container_of(thread, struct scrub, thread);
    uint64_t now_ns = clock_mono_ns();

    /* A thread that cannot be created is tried again on the next tick. */
    if (thread->err < 0)
        return;
    scrub->due_ns = now_ns + scrub->interval_ns;
    if (!scrub->completed)
        return;
    scrub->completed_ns = now_ns;
    metric_inc(scrub->passes);
}

static struct metric *findings_metric(const char *part)
{
    const struct metric_label label = {"part", part};

    return metric_counter("chorad_scrub_findings_total",
                          "Scrubs that found damage in the store or the WAL.",
                          &label, 1);
}

void scrub_open(struct scrub *scrub, bool repair_failed, uint64_t now_ns)
{
    /* A startup may miss the damage that a failed repair has left. The first pass
     * finds it again as soon as another repair may start. */
    uint64_t delay_ns = repair_failed ? REPAIR_PAUSE_NS : FIRST_DELAY_MAX_NS;

    scrub->thread = (struct engine_thread){
        .name = "scrub", .run = run_scrub, .done = on_scrub_ended};
    scrub->completed_ns = now_ns;
    scrub->due_ns = now_ns + (scrub->interval_ns < delay_ns ? scrub->interval_ns
                                                            : delay_ns);
    scrub->age = metric_gauge(
        "chorad_scrub_age_seconds",
        "Time since the latest complete scrub, or since startup if there has "
        "been none.",
        NULL, 0);
    scrub->passes = metric_counter("chorad_scrub_passes_total",
                                   "Complete scrubs since startup.", NULL, 0);
    scrub->bytes = metric_counter("chorad_scrub_read_bytes_total",
                                  "Bytes that scrubs have read.", NULL, 0);
    scrub->store_findings = findings_metric("store");
    scrub->wal_findings = findings_metric("wal");
}

void scrub_check(struct scrub *scrub, uint64_t snapshot_index, uint64_t now_ns)
{
    if (now_ns > scrub->completed_ns)
        metric_set(scrub->age,
                   (double)(now_ns - scrub->completed_ns) / (double)NS_PER_S);
    if (scrub->interval_ns == 0 || scrub->thread.running ||
        now_ns < scrub->due_ns || engine_ends(scrub->engine))
        return;
    scrub->snapshot_index = snapshot_index;
    engine_start_thread(scrub->engine, &scrub->thread);
}
