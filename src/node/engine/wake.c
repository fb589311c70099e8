/* Wakes the loop from other threads. A pass is one call of the `turn` callback.
 *
 *   event                      change of state
 *   wake_up                    any -> PENDING; writes the eventfd if ASLEEP
 *   a pass begins              any -> AWAKE
 *   the loop is about to poll  AWAKE -> ASLEEP; if PENDING, a pass begins
 *
 * uv_async_send is not used, because it writes even while the loop is awake.
 * In libuv 1.44, a thread that is preempted within that call also keeps the
 * loop spinning on another core. */
#include "internal.h"

#include "chorad/base/check.h"
#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { AWAKE, PENDING, ASLEEP };

/* before_poll runs at most this many passes, and then lets the loop poll its
 * descriptors and timers. */
#define TURNS_MAX 4

static void write_event(const struct wake *wake)
{
    uint64_t one = 1;
    ssize_t n;

    do
        n = write(wake->fd, &one, sizeof(one));
    while (n < 0 && errno == EINTR);
    /* EAGAIN: the counter is full, so the loop is woken anyway. */
    CHECK(n == (ssize_t)sizeof(one) || errno == EAGAIN);
}

void wake_up(struct wake *wake)
{
    if (atomic_exchange(&wake->state, PENDING) == ASLEEP)
        write_event(wake);
}

void wake_again(struct wake *wake)
{
    write_event(wake);
}

void wake_now(struct wake *wake)
{
    /* Reset the state before the pass, not after it. Work that is queued from
     * here on sets PENDING again, so no wake-up is lost. */
    atomic_store(&wake->state, AWAKE);
    wake->turn(wake->arg);
}

static void on_event(uv_poll_t *poll, int status, int events)
{
    struct wake *wake = poll->data;
    uint64_t count;

    (void)status;
    (void)events;
    /* A failed read is harmless, because the pass runs in any case. */
    if (read(wake->fd, &count, sizeof(count)) < 0)
        CHECK(errno == EAGAIN || errno == EINTR);
    wake_now(wake);
}

static void before_poll(uv_prepare_t *prepare)
{
    struct wake *wake = prepare->data;

    for (int i = 0; i < TURNS_MAX; i++) {
        unsigned state = AWAKE;
        /* Already ASLEEP: another event ended the last poll. */
        if (atomic_compare_exchange_strong(&wake->state, &state, ASLEEP) ||
            state == ASLEEP)
            return;
        wake_now(wake);
    }
    /* Regardless of the state, the poll now returns at once and a pass follows. */
    write_event(wake);
}

int wake_open(struct wake *wake, void (*turn)(void *arg), void *arg,
              struct errmsg *msg)
{
    wake->turn = turn;
    wake->arg = arg;
    wake->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return wake->fd < 0 ? err_errno(msg, errno, "eventfd") : 0;
}

void wake_start(struct wake *wake, uv_loop_t *loop)
{
    CHECK(uv_poll_init(loop, &wake->poll, wake->fd) == 0);
    wake->poll.data = wake;
    CHECK(uv_poll_start(&wake->poll, UV_READABLE, on_event) == 0);
    CHECK(uv_prepare_init(loop, &wake->before_poll) == 0);
    wake->before_poll.data = wake;
    CHECK(uv_prepare_start(&wake->before_poll, before_poll) == 0);
}

void wake_close(struct wake *wake)
{
    if (wake->fd >= 0)
        CHECK(close(wake->fd) == 0);
}
