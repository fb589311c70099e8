/* Holds back commits while another process reads the store's file, as tar or cp does.
 *
 * Such a program reads the meta pages first, and LMDB reuses the pages that they refer to
 * from the third commit on. Writes stay in the queue meanwhile, as during a
 * defragmentation; the WAL makes them durable. A flush that a caller waits for is not held
 * back. This process reads the file through a memory map, which causes no events. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#define HOLD_MAX_NS (300 * NS_PER_S)
/* A program that reads in small pieces must not keep the flush thread busy. */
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

/* Readers cannot be counted, because inotify merges equal events. If one of two closes the
 * file, the other's next read shows that it is still there. */
static void take_event(struct store_hold *hold,
                       const struct inotify_event *event)
{
    if ((event->mask & IN_Q_OVERFLOW) == 0 &&
        (event->len == 0 || strcmp(event->name, STORE_FILE) != 0))
        return;
    hold->is_read = (event->mask & (IN_OPEN | IN_ACCESS)) != 0;
    if ((event->mask & IN_ACCESS) == 0)
        hold->has_given_up = false;
    if (!hold->is_read)
        hold->since_ns = 0;
}

static void read_events(struct store_hold *hold)
{
    _Alignas(struct inotify_event) char events[4096];

    for (int i = 0; i < EVENT_READS_MAX; i++) {
        ssize_t len = read(hold->fd, events, sizeof(events));

        if (len <= 0)
            return;
        for (ssize_t at = 0; at < len;) {
            const struct inotify_event *event = (const void *)(events + at);

            take_event(hold, event);
            at += (ssize_t)(sizeof(*event) + event->len);
        }
    }
}

bool store_hold_update(struct store *store, uint64_t now_ns)
{
    struct store_hold *hold = &store->hold;
    bool was_active = hold->since_ns != 0;

    if (hold->fd < 0)
        return false;
    if (store->jobs == NULL)
        atomic_store(&hold->is_job_awaited, false);
    read_events(hold);
    /* One batch and one job step run between two holds, so that a series of copies
     * cannot stop them. */
    if (!hold->is_read || hold->has_given_up ||
        (was_active && hold->since_ns == 0))
        return false;
    if (hold->since_ns == 0)
        hold->since_ns = now_ns;
    if (!atomic_load(&hold->is_job_awaited) &&
        now_ns - hold->since_ns < HOLD_MAX_NS &&
        store_pending_bytes(store) < store->config.copy_hold_bytes)
        return true;
    log_warn("cannot delay writes to the store any longer for the process that "
             "reads it; its copy may be unusable. Back up with `etcdctl "
             "snapshot save` or --backup-url instead",
             LOG_STR("path", store->dir));
    hold->has_given_up = true;
    hold->since_ns = 0;
    return false;
}
