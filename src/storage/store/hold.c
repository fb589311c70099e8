/* Delays periodic flushes while another process reads the store's file, as tar
 * or cp does. This delay is called a hold.
 *
 * Such a program reads the meta pages first, and LMDB reuses the pages that
 * they refer to from the third commit on. During a hold, writes stay in the
 * queue; the WAL makes them durable. Compactions and the flushes that a caller
 * waits for are never delayed. inotify reports the other process's reads. This
 * process reads through a memory map, which causes no inotify events. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#define HOLD_MAX_NS (300 * NS_PER_S)
/* A process that has not read for this long is not copying. */
#define READER_IDLE_NS (3 * NS_PER_S)
#define COMMITS_UNTIL_REUSE 3
/* Limits the reads from inotify per update, so that a program that causes many
 * events cannot keep the flush thread busy. */
#define EVENT_READS_MAX 256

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
    if (hold->fd >= 0 && inotify_add_watch(hold->fd, store->dir, events) >= 0)
        return;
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

static uint64_t last_commit(const struct store *store)
{
    MDB_envinfo info = {0};

    (void)mdb_env_info(store->env->mdb, &info);
    return info.me_last_txnid;
}

/* The reading processes cannot be counted, because inotify merges equal events.
 * If one of two closes the file, the hold ends, and the other's next read
 * starts it again. */
static void take_event(struct store *store, const struct inotify_event *event,
                       uint64_t now_ns)
{
    struct store_hold *hold = &store->hold;

    if ((event->mask & IN_Q_OVERFLOW) == 0 &&
        (event->len == 0 || strcmp(event->name, STORE_FILE) != 0))
        return;
    hold->reads_until_ns =
        event->mask & (IN_OPEN | IN_ACCESS) ? now_ns + READER_IDLE_NS : 0;
    if ((event->mask & IN_ACCESS) == 0) {
        hold->first_commit = last_commit(store);
        hold->has_warned = false;
    }
}

static void read_events(struct store *store, uint64_t now_ns)
{
    _Alignas(struct inotify_event) char events[4096];

    for (int i = 0; i < EVENT_READS_MAX; i++) {
        ssize_t len = read(store->hold.fd, events, sizeof(events));

        if (len <= 0)
            return;
        for (ssize_t at = 0; at < len;) {
            const struct inotify_event *event = (const void *)(events + at);

            take_event(store, event, now_ns);
            at += (ssize_t)(sizeof(*event) + event->len);
        }
    }
}

bool store_hold_update(struct store *store, uint64_t now_ns)
{
    struct store_hold *hold = &store->hold;

    if (hold->fd < 0)
        return false;
    read_events(store, now_ns);
    if (now_ns >= hold->reads_until_ns || hold->has_warned)
        return false;
    /* The backlog of one hold is written before the next begins, so these limits also
     * apply to a series of copies. */
    if (last_commit(store) - hold->first_commit < COMMITS_UNTIL_REUSE)
        return store->backlog == 0 &&
               (store->due_ns == 0 || now_ns < store->due_ns + HOLD_MAX_NS) &&
               store_pending_bytes(store) < store->config.copy_hold_bytes;
    log_warn("the store has changed while another process reads it; its copy "
             "may be unusable. Back up with `etcdctl snapshot save` or "
             "--backup-url instead",
             LOG_STR("path", store->dir));
    hold->has_warned = true;
    return false;
}
