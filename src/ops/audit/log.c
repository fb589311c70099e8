/* Queues lines and searches, and runs the audit thread that serves both. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/list.h"
#include "chorad/base/log.h"
#include "chorad/base/queue.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"

#include <pthread.h>
#include <stdlib.h>

/* A queue holds the lines of about 40,000 puts. */
#define AUDIT_QUEUE_BYTES ((size_t)8 << 20)
/* An idle queue keeps a buffer of at most this size. */
#define AUDIT_QUEUE_KEPT_BYTES ((size_t)512 << 10)
/* The first line is written at once. The following ones are collected for this long. */
#define AUDIT_BATCH_NS (10 * NS_PER_MS)
/* Without lines, the thread checks the disk space and the summary this often. */
#define AUDIT_IDLE_NS NS_PER_S
#define AUDIT_CLOSE_NS (2 * NS_PER_S)
#define AUDIT_SEARCHES_MAX 32

struct audit_queue {
    struct buf lines;
    uint64_t dropped;
    uint64_t dropped_since_ms;
};

/* The caller and the audit thread each hold a search. The last one frees it. */
struct audit_search {
    struct list link;
    struct arena arena;
    const Chorad__AuditQuery *query;
    uint64_t timeline;
    uint64_t deadline_ns;
    struct buf result;
    bool is_done;
    bool is_abandoned;
};

struct audit {
    pthread_t thread;
    pthread_mutex_t lock; /* guards the fields up to `files` */
    pthread_cond_t wake;
    struct audit_queue queues[AUDIT_KINDS];
    struct refusal_summary summary;
    struct list searches; /* the first one may be running */
    size_t n_searches;
    bool is_idle; /* the next line must wake the thread */
    bool is_stopping;
    bool has_stopped;

    struct audit_files files;
    struct buf spare[AUDIT_KINDS];
};

/* Waits for a signal, with the lock held. Returns false at the deadline. */
static bool await_audit_signal(struct audit *audit, uint64_t until_ns)
{
    const struct timespec until = {(time_t)(until_ns / NS_PER_S),
                                   (long)(until_ns % NS_PER_S)};

    return pthread_cond_timedwait(&audit->wake, &audit->lock, &until) == 0;
}

/* ---- the audit thread ---- */

/* Returns whether the queue had lines. With `always`, it visits the file anyway. */
static bool drain_audit_queue(struct audit *audit, Chorad__AuditKind kind,
                              bool always)
{
    struct audit_queue *queue = &audit->queues[kind];
    struct audit_queue taken;
    bool had_lines;

    pthread_mutex_lock(&audit->lock);
    if (kind == AUDIT_REFUSALS &&
        (audit->is_stopping ||
         summary_is_due(&audit->summary, clock_mono_ns())))
        summary_flush(&audit->summary, clock_wall_ns() / NS_PER_MS,
                      &queue->lines);
    taken = *queue;
    *queue = (struct audit_queue){.lines = audit->spare[kind]};
    pthread_mutex_unlock(&audit->lock);

    had_lines = taken.lines.len > 0;
    if (had_lines || always)
        audit_files_append(&audit->files, kind,
                           bytes_of(taken.lines.data, taken.lines.len));
    if (taken.dropped > 0)
        audit_files_add_gap(&audit->files, kind,
                            &(struct audit_gap){taken.dropped,
                                                taken.dropped_since_ms,
                                                {"the disk was too slow"}});
    if (taken.lines.cap > AUDIT_QUEUE_KEPT_BYTES)
        buf_close(&taken.lines);
    taken.lines.len = 0;
    audit->spare[kind] = taken.lines;
    return had_lines;
}

static bool drain_audit_queues(struct audit *audit, bool always)
{
    bool had_lines = false;

    for (Chorad__AuditKind kind = 0; kind < AUDIT_KINDS; kind++)
        had_lines |= drain_audit_queue(audit, kind, always);
    /* The line about a step must follow those that have the old time. */
    audit_files_check_clock(&audit->files);
    return had_lines;
}

static void free_audit_search(struct audit_search *search)
{
    arena_close(&search->arena);
    buf_close(&search->result);
    free(search);
}

static struct audit_search *first_audit_search(const struct audit *audit)
{
    return container_of(list_first(&audit->searches), struct audit_search,
                        link);
}

static bool continue_audit_search(void *arg)
{
    struct audit *audit = arg;
    bool is_wanted;

    (void)drain_audit_queues(audit, false);
    pthread_mutex_lock(&audit->lock);
    is_wanted = !first_audit_search(audit)->is_abandoned;
    pthread_mutex_unlock(&audit->lock);
    return is_wanted;
}

/* Releases the lock while it reads. */
static void run_first_search(struct audit *audit)
{
    struct audit_search *search = first_audit_search(audit);
    const struct audit_scan scan = {.files = &audit->files,
                                    .query = search->query,
                                    .timeline = search->timeline,
                                    .deadline_ns = search->deadline_ns,
                                    .between = continue_audit_search,
                                    .arg = audit};

    pthread_mutex_unlock(&audit->lock);
    (void)drain_audit_queues(audit, true);
    if (continue_audit_search(audit))
        audit_scan_run(&scan, &search->result);
    pthread_mutex_lock(&audit->lock);
    list_remove(&search->link);
    audit->n_searches--;
    search->is_done = true;
    if (search->is_abandoned)
        free_audit_search(search);
}

static bool has_queued_lines(const struct audit *audit)
{
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++)
        if (audit->queues[kind].lines.len > 0)
            return true;
    return false;
}

static void serve_audit_log(struct audit *audit)
{
    uint64_t check_ns = 0;

    pthread_mutex_lock(&audit->lock);
    while (!audit->is_stopping || audit->n_searches > 0) {
        uint64_t now_ns = clock_mono_ns();
        bool checks = now_ns >= check_ns;
        bool had_lines;

        pthread_mutex_unlock(&audit->lock);
        had_lines = drain_audit_queues(audit, checks);
        pthread_mutex_lock(&audit->lock);
        if (checks)
            check_ns = now_ns + AUDIT_IDLE_NS;
        if (audit->n_searches > 0) {
            run_first_search(audit);
        } else if (!audit->is_stopping) {
            audit->is_idle = !had_lines && !has_queued_lines(audit);
            (void)await_audit_signal(
                audit, audit->is_idle ? check_ns : now_ns + AUDIT_BATCH_NS);
            audit->is_idle = false;
        }
    }
    pthread_mutex_unlock(&audit->lock);
}

static void *run_audit_thread(void *arg)
{
    struct audit *audit = arg;

    audit_files_start(&audit->files);
    serve_audit_log(audit);
    (void)drain_audit_queues(audit, false);
    audit_files_stop(&audit->files);
    pthread_mutex_lock(&audit->lock);
    audit->has_stopped = true;
    pthread_cond_broadcast(&audit->wake);
    pthread_mutex_unlock(&audit->lock);
    return NULL;
}

/* ---- opening and closing ---- */

static void free_audit(struct audit *audit)
{
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++) {
        buf_close(&audit->queues[kind].lines);
        buf_close(&audit->spare[kind]);
    }
    audit_files_close(&audit->files);
    (void)pthread_cond_destroy(&audit->wake);
    (void)pthread_mutex_destroy(&audit->lock);
    free(audit);
}

int audit_open(const struct audit_config *config, struct audit **out,
               struct errmsg *msg)
{
    struct audit *audit = mem_zalloc(sizeof(*audit));
    pthread_condattr_t attr;
    int errnum;

    CHECK(pthread_mutex_init(&audit->lock, NULL) == 0);
    CHECK(pthread_condattr_init(&attr) == 0);
    CHECK(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
    CHECK(pthread_cond_init(&audit->wake, &attr) == 0);
    (void)pthread_condattr_destroy(&attr);
    list_init(&audit->searches);
    audit_files_init(&audit->files, config);
    errnum = pthread_create(&audit->thread, NULL, run_audit_thread, audit);
    if (errnum != 0) {
        free_audit(audit);
        return err_errno(msg, errnum, "failed to start the audit thread");
    }
    (void)pthread_setname_np(audit->thread, "audit");
    *out = audit;
    return 0;
}

void audit_close(struct audit *audit)
{
    uint64_t until_ns = clock_mono_ns() + AUDIT_CLOSE_NS;
    bool has_stopped;

    if (audit == NULL)
        return;
    pthread_mutex_lock(&audit->lock);
    audit->is_stopping = true;
    pthread_cond_broadcast(&audit->wake);
    while (!audit->has_stopped && await_audit_signal(audit, until_ns))
        continue;
    has_stopped = audit->has_stopped;
    pthread_mutex_unlock(&audit->lock);
    if (!has_stopped) {
        /* The thread keeps its memory until the process exits. */
        log_warn("the disk of the audit log does not respond; its last lines "
                 "are lost",
                 LOG_STR("path", audit->files.dir));
        (void)pthread_detach(audit->thread);
        return;
    }
    (void)pthread_join(audit->thread, NULL);
    free_audit(audit);
}

/* ---- lines ---- */

/* Returns true for the first line that the queue drops. `line` is the record's line, or empty
 * until this function has queued one. */
static bool queue_audit_line(struct audit *audit, Chorad__AuditKind kind,
                             const Chorad__AuditRecord *record,
                             struct bytes *line)
{
    struct audit_queue *queue = &audit->queues[kind];
    size_t start = queue->lines.len;

    if (start >= AUDIT_QUEUE_BYTES) {
        metric_inc(audit->files.of[kind].dropped);
        if (queue->dropped++ == 0)
            queue->dropped_since_ms = record->time;
        return queue->dropped == 1;
    }
    if (line->len > 0) {
        buf_append(&queue->lines, line->data, line->len);
        return false;
    }
    audit_format(&queue->lines, record);
    buf_append(&queue->lines, "\n", 1);
    *line = bytes_of(queue->lines.data + start, queue->lines.len - start);
    return false;
}

void audit_write(struct audit *audit, Chorad__AuditRecord *record)
{
    struct bytes line = {0};
    bool begins_gap = false;
    bool wakes;

    record->time = clock_wall_ns() / NS_PER_MS;
    record->member = audit->files.member_id;
    record->directory = audit->files.directory;
    pthread_mutex_lock(&audit->lock);
    CHECK(!audit->is_stopping);
    if (record->kind != AUDIT_REFUSALS ||
        summary_admits(&audit->summary, record, clock_mono_ns()))
        begins_gap = queue_audit_line(audit, record->kind, record, &line);
    if (record->is_rare)
        begins_gap |= queue_audit_line(audit, audit_rare_kind(record->kind),
                                       record, &line);
    wakes = audit->is_idle;
    audit->is_idle = false;
    pthread_mutex_unlock(&audit->lock);
    if (wakes)
        pthread_cond_signal(&audit->wake);
    if (begins_gap)
        log_warn("the audit log is losing lines, because its disk is too slow; "
                 "check that disk",
                 LOG_STR("path", audit->files.of[record->kind].path));
}

void audit_set_reserve(struct audit *audit, uint64_t frequent_bytes,
                       uint64_t rare_bytes)
{
    for (size_t kind = 0; kind < AUDIT_KINDS; kind++)
        atomic_store(&audit->files.of[kind].reserve_bytes,
                     kind == AUDIT_PUTS || kind == AUDIT_REFUSALS
                         ? frequent_bytes
                         : rare_bytes);
}

void audit_set_position(struct audit *audit, uint64_t timeline,
                        int64_t revision)
{
    atomic_store(&audit->files.timeline, timeline);
    atomic_store(&audit->files.revision, revision);
}

/* ---- searches ---- */

struct audit_search *audit_search_start(struct audit *audit,
                                        const Chorad__AuditQuery *query,
                                        uint64_t timeline)
{
    struct audit_search *search = mem_zalloc(sizeof(*search));
    bool has_room;

    search->query = (void *)codec_copy(&query->base, &search->arena);
    search->timeline = timeline;
    search->deadline_ns = clock_mono_ns() + AUDIT_SEARCH_MS * NS_PER_MS;
    pthread_mutex_lock(&audit->lock);
    has_room = audit->n_searches < AUDIT_SEARCHES_MAX;
    if (has_room) {
        list_add(&audit->searches, &search->link);
        audit->n_searches++;
        pthread_cond_signal(&audit->wake);
    }
    pthread_mutex_unlock(&audit->lock);
    if (has_room)
        return search;
    free_audit_search(search);
    return NULL;
}

const struct buf *audit_search_result(struct audit *audit,
                                      const struct audit_search *search)
{
    bool is_done;

    pthread_mutex_lock(&audit->lock);
    is_done = search->is_done;
    pthread_mutex_unlock(&audit->lock);
    return is_done ? &search->result : NULL;
}

void audit_search_end(struct audit *audit, struct audit_search *search)
{
    bool is_done;

    if (search == NULL)
        return;
    pthread_mutex_lock(&audit->lock);
    is_done = search->is_done;
    search->is_abandoned = true;
    pthread_mutex_unlock(&audit->lock);
    if (is_done)
        free_audit_search(search);
}
