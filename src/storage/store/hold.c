/* Delays periodic flushes while another process has the store's file open, as tar
 * or cp does. This delay is called a hold, and such a process a reader.
 *
 * A reader copies the meta pages first, and LMDB reuses the pages that
 * they refer to from the third commit on. During a hold, writes stay in the
 * queue; the WAL makes them durable. Compactions and the flushes that a caller
 * waits for are never delayed. The third commit ends the hold with a warning.
 *
 * inotify reports the readers. A hold lasts from the open to the close, because
 * cp can copy a whole file in one system call, which is reported only when it
 * returns. This process opens the file before it watches it, and reads through a
 * memory map, so it causes no events. The exception is slack.c, whose reads are skipped. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#define HOLD_MAX_NS (300 * NS_PER_S)
#define COMMITS_UNTIL_REUSE 3
/* Limits the reads from inotify per update, so that a program that causes many
 * events cannot keep the flush thread busy. */
#define EVENT_READS_MAX 256

/* inotify merges an event with an equal one before it, so two opens could count as one.
 * With a second watch, each open and close is followed by a different event. The kernel
 * removes this watch when the file is deleted. */
static void separate_events(const struct store *store)
{
    char *path = mem_printf("%s/" STORE_FILE, store->dir);

    (void)inotify_add_watch(store->hold.fd, path, IN_OPEN | IN_CLOSE);
    free(path);
}

/* A file that replaces the store's has its own transaction IDs. */
static void count_commits(struct store *store)
{
    struct store_hold *hold = &store->hold;
    MDB_envinfo info = {0};

    (void)mdb_env_info(store->env->mdb, &info);
    if (hold->env == store->env && info.me_last_txnid > hold->txn)
        hold->commits += info.me_last_txnid - hold->txn;
    hold->env = store->env;
    hold->txn = info.me_last_txnid;
}

void store_hold_open(struct store *store)
{
    const uint32_t events =
        IN_OPEN | IN_ACCESS | IN_CLOSE | IN_MOVED_TO | IN_EXCL_UNLINK;
    struct store_hold *hold = &store->hold;

    hold->fd = -1;
    if (store->config.copy_hold_bytes == 0 || store->config.aside)
        return;
    /* The directory is watched, because a defragmentation replaces the file. */
    hold->fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (hold->fd >= 0 && inotify_add_watch(hold->fd, store->dir, events) >= 0) {
        separate_events(store);
        count_commits(store);
        return;
    }
    log_info("inotify is not available, so flushes continue while another "
             "process copies the store",
             LOG_STR("path", store->dir));
    store_hold_close(store);
}

void store_hold_close(struct store *store)
{
    if (store->hold.fd >= 0)
        (void)close(store->hold.fd);
    store->hold.fd = -1;
}

/* Warns if a reader has had the file open for too many commits. The hold continues if a
 * later reader's copy can still be consistent. */
static void warn_of_ruined_copy(struct store *store)
{
    struct store_hold *hold = &store->hold;

    if (hold->readers == 0 ||
        hold->commits - hold->oldest_open < COMMITS_UNTIL_REUSE)
        return;
    log_warn("the store has changed while another process reads it; its copy "
             "may be unusable. Back up with `etcdctl snapshot save` or "
             "--backup-url instead",
             LOG_STR("path", store->dir));
    hold->oldest_open = hold->newest_open;
    if (hold->commits - hold->newest_open >= COMMITS_UNTIL_REUSE) {
        hold->readers = 0;
        hold->has_warned = true;
    }
}

/* The event has occurred at some time since the last update, when there were
 * `commits_before` commits. An open is dated as early, and a close as late, as possible. */
static void take_event(struct store *store, const struct inotify_event *event,
                       uint64_t commits_before)
{
    struct store_hold *hold = &store->hold;

    if ((event->mask & IN_Q_OVERFLOW) == 0 &&
        (event->len == 0 || strcmp(event->name, STORE_FILE) != 0))
        return;
    if ((event->mask & IN_OPEN) != 0) {
        if (hold->readers++ == 0)
            hold->oldest_open = commits_before;
        hold->newest_open = commits_before;
        hold->has_warned = false;
    } else if ((event->mask & IN_ACCESS) != 0) {
        /* This reader was miscounted, or opened the file before startup. */
        if (hold->readers == 0 && !hold->has_warned)
            hold->readers = 1;
    } else if ((event->mask & IN_CLOSE) != 0) {
        warn_of_ruined_copy(store);
        if (hold->readers > 0)
            hold->readers--;
    } else {
        /* The readers have a replaced file, which no longer changes, or events are lost. */
        warn_of_ruined_copy(store);
        hold->readers = 0;
        separate_events(store);
    }
}

static void read_events(struct store *store, uint32_t skipped)
{
    _Alignas(struct inotify_event) char events[4096];
    uint64_t commits_before = store->hold.commits;

    count_commits(store);
    for (int i = 0; i < EVENT_READS_MAX; i++) {
        ssize_t len = read(store->hold.fd, events, sizeof(events));

        if (len <= 0)
            return;
        for (ssize_t at = 0; at < len;) {
            const struct inotify_event *event = (const void *)(events + at);

            if ((event->mask & skipped) == 0)
                take_event(store, event, commits_before);
            at += (ssize_t)(sizeof(*event) + event->len);
        }
    }
}

/* A reader whose events are skipped too is noticed at its next read. */
void store_hold_skip_reads(struct store *store)
{
    if (store->hold.fd >= 0)
        read_events(store, IN_ACCESS);
}

bool store_hold_update(struct store *store, uint64_t now_ns)
{
    struct store_hold *hold = &store->hold;

    if (hold->fd < 0)
        return false;
    read_events(store, 0);
    warn_of_ruined_copy(store);
    /* The backlog of one hold is written before the next begins, so these limits also
     * apply to a series of copies. */
    return hold->readers > 0 && store->backlog == 0 &&
           (store->due_ns == 0 || now_ns < store->due_ns + HOLD_MAX_NS) &&
           store_pending_bytes(store) < store->config.copy_hold_bytes;
}
