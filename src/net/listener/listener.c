/* Opens, starts and closes the set of listeners. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/mem.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

/* The listeners of a set pause together when file descriptors run out. */
struct listeners *listeners_open(const struct listener_config *config)
{
    struct listeners *listeners = mem_zalloc(sizeof(*listeners));

    listeners->config = *config;
    accept_init(listeners);
    return listeners;
}

int listeners_add(struct listeners *listeners, const char *url,
                  const struct listener_target *target, struct errmsg *msg)
{
    struct listener_address address;
    struct listener *listener;
    int fd;
    int err;

    err = listener_address(url, &address, msg);
    if (err < 0)
        return err;
    err = listener_bind(&address, listeners->config.reuse_port,
                        listeners->config.reuse_address, &fd, msg);
    if (err < 0)
        return err;
    listener = mem_zalloc(sizeof(*listener));
    listener->listeners = listeners;
    listener->target = *target;
    listener->fd = fd;
    if (address.u.any.sa_family == AF_UNIX)
        listener->path = mem_strdup(address.text);
    err = uv_poll_init(listeners->config.loop, &listener->poll, fd);
    CHECK(err == 0);
    listener->poll.data = listener;
    listeners->handles++;
    listeners->listeners =
        mem_realloc(listeners->listeners,
                    (listeners->listeners_n + 1) * sizeof(struct listener *));
    listeners->listeners[listeners->listeners_n++] = listener;
    if (!listeners->paused) {
        err = accept_start(listener);
        CHECK(err == 0);
    }
    return 0;
}

uint16_t listeners_port(const struct listeners *listeners, size_t n)
{
    struct sockaddr_storage addr = {0};
    socklen_t len = sizeof(addr);

    CHECK(n < listeners->listeners_n);
    if (getsockname(listeners->listeners[n]->fd, (struct sockaddr *)&addr,
                    &len) != 0)
        return 0;
    if (addr.ss_family == AF_INET)
        return ntohs(((const struct sockaddr_in *)&addr)->sin_port);
    if (addr.ss_family == AF_INET6)
        return ntohs(((const struct sockaddr_in6 *)&addr)->sin6_port);
    return 0;
}

uint16_t listeners_last_port(const struct listeners *listeners)
{
    return listeners_port(listeners, listeners->listeners_n - 1);
}

static void one_handle_less(struct listeners *listeners)
{
    /* libuv uses a handle until its close callback has run, so the memory is
     * freed only after the last callback. */
    if (--listeners->handles > 0 || listeners->closed == NULL)
        return;
    for (size_t i = 0; i < listeners->listeners_n; i++)
        free(listeners->listeners[i]);
    free(listeners->listeners);
    listeners->closed(listeners->closed_arg);
    free(listeners);
}

static void on_timer_closed(uv_handle_t *handle)
{
    one_handle_less(handle->data);
}

static void on_listener_closed(uv_handle_t *handle)
{
    struct listener *listener = handle->data;

    one_handle_less(listener->listeners);
}

static void close_listener(struct listener *listener)
{
    (void)uv_poll_stop(&listener->poll);
    uv_close((uv_handle_t *)&listener->poll, on_listener_closed);
    (void)close(listener->fd);
    if (listener->path != NULL)
        /* Do not leave a stale socket file for clients or the next startup to
         * find. */
        (void)unlink(listener->path);
    free(listener->path);
}

static void ignore(void *arg)
{
    (void)arg;
}

void listeners_close(struct listeners *listeners, void (*closed)(void *arg),
                     void *arg)
{
    CHECK(listeners->closed == NULL);
    listeners->closed = closed != NULL ? closed : ignore;
    listeners->closed_arg = arg;
    for (size_t i = 0; i < listeners->listeners_n; i++)
        close_listener(listeners->listeners[i]);
    uv_close((uv_handle_t *)&listeners->pause, on_timer_closed);
}
