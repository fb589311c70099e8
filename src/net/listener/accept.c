/* Accepts connections, and pauses when file descriptors run out or the target is full. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/units.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

/* The most connections that a listener accepts per loop iteration, so that a
 * flood of them does not delay the loop's other work. */
#define ACCEPT_TURN 64
#define PAUSE_MS 100
#define FULL_PAUSE_MS 2
#define LOG_EVERY_MS 10000

static void on_readable(uv_poll_t *poll, int status, int events);

int accept_start(struct listener *listener)
{
    return uv_poll_start(&listener->poll, UV_READABLE, on_readable);
}

static void on_pause_over(uv_timer_t *timer)
{
    struct listeners *listeners = timer->data;

    listeners->paused = false;
    for (size_t i = 0; i < listeners->listeners_n; i++) {
        int err = accept_start(listeners->listeners[i]);

        CHECK(err == 0);
    }
}

/* Pauses all listeners for PAUSE_MS. New connections wait in the kernel's
 * backlog meanwhile. Retrying at once would only make the loop spin. */
static void pause_accepting(struct listeners *listeners, int error)
{
    uint64_t now_ms = uv_now(listeners->config.loop);
    int err;

    /* Rate-limit the warning: the error recurs ten times a second until
     * resources are free. */
    if (listeners->logged_at_ms == 0 ||
        now_ms - listeners->logged_at_ms >= LOG_EVERY_MS) {
        listeners->logged_at_ms = now_ms;
        log_warn("failed to accept a connection; pausing the listener",
                 LOG_STR("error", strerror(error)));
    }
    listeners->paused = true;
    for (size_t i = 0; i < listeners->listeners_n; i++)
        (void)uv_poll_stop(&listeners->listeners[i]->poll);
    err = uv_timer_start(&listeners->pause, on_pause_over, PAUSE_MS, 0);
    CHECK(err == 0);
}

/* Pauses only this listener, so that a full target does not keep peers out. */
static bool pause_if_full(struct listener *listener)
{
    const struct listener_target *target = &listener->target;
    uv_timer_t *pause = &listener->listeners->pause;

    if (target->is_full == NULL || !target->is_full(target->arg))
        return false;
    (void)uv_poll_stop(&listener->poll);
    if (!uv_is_active((uv_handle_t *)pause)) {
        int err = uv_timer_start(pause, on_pause_over, FULL_PAUSE_MS, 0);

        CHECK(err == 0);
    }
    return true;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct listener *listener = poll->data;

    (void)status;
    (void)events;
    if (listener->backlog_since_ms == 0)
        listener->backlog_since_ms = uv_now(poll->loop);
    for (unsigned i = 0; i < ACCEPT_TURN && !listener->listeners->paused; i++) {
        int fd;

        if (pause_if_full(listener))
            return;
        fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            enum loop_timer_part before = loop_timer_part(TURN_CONNECTIONS);

            listener->target.take(listener->target.arg, fd);
            loop_timer_part(before);
            continue;
        }
        if (errno == EAGAIN || errno == EWOULDBLOCK) {
            listener->backlog_since_ms = 0;
            return;
        }
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS ||
            errno == ENOMEM)
            pause_accepting(listener->listeners, errno);
        /* Any other error affects only that one connection. */
    }
}

static bool has_backlog(const struct listener *listener)
{
    struct pollfd pending = {.fd = listener->fd, .events = POLLIN};

    return poll(&pending, 1, 0) == 1;
}

/* A turn can end with the last connection of the backlog, so the socket is asked again. */
uint64_t listeners_wait_ns(struct listeners *listeners)
{
    uint64_t now_ms = uv_now(listeners->config.loop);
    uint64_t since_ms = now_ms;

    for (size_t i = 0; i < listeners->listeners_n; i++) {
        struct listener *listener = listeners->listeners[i];

        if (listener->backlog_since_ms != 0 && !has_backlog(listener))
            listener->backlog_since_ms = 0;
        if (listener->backlog_since_ms != 0 &&
            listener->backlog_since_ms < since_ms)
            since_ms = listener->backlog_since_ms;
    }
    return (now_ms - since_ms) * NS_PER_MS;
}

void accept_init(struct listeners *listeners)
{
    int err = uv_timer_init(listeners->config.loop, &listeners->pause);

    CHECK(err == 0);
    listeners->pause.data = listeners;
    listeners->handles++;
}
