/* Tracks the input that has arrived at a socket but has not yet been passed to the
 * protocol: how much there is, and for how long it has waited.
 *
 * Such a backlog builds up while the process is frozen or the network stalls. It may hold
 * a request and, further on, the cancellation of that request or the end of the input.
 * A large backlog fills the receive window, so the cancellation may still be at the peer.
 * The reply to a ping then marks the end of the backlog. */
#include "internal.h"

#include "chorad/base/units.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

/* The kernel counts the age of input in jiffies, which last at most this long. */
#define JIFFY_MAX_MS 10
/* A large backlog of this age shows a stall, and not only a busy shard. */
#define STALL_NS (50 * NS_PER_MS)
#define PING_TIMEOUT_NS NS_PER_S

/* ---- measuring ---- */

static size_t unread_bytes(int fd)
{
    int n = 0;

    return ioctl(fd, FIONREAD, &n) == 0 && n > 0 ? (size_t)n : 0;
}

/* Returns a lower bound for the time since the last data arrived. A Unix socket does not
 * record that time. */
static uint64_t time_since_data_ns(int fd)
{
    struct tcp_info info;
    socklen_t len = sizeof(info);

    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0 ||
        info.tcpi_last_data_recv <= JIFFY_MAX_MS)
        return 0;
    return (info.tcpi_last_data_recv - JIFFY_MAX_MS) * NS_PER_MS;
}

bool backlog_has_unread_input(const struct connection *c)
{
    return unread_bytes(c->fd) > 0;
}

/* A shard that runs without a break reads its input at once. It skips the system call,
 * except for a connection that may have waited to be accepted. */
static bool may_have_waited(const struct connection *c)
{
    return c->input_ns < c->shard->resumed_ns || c->backlog.age_ns > 0 ||
           c->read_bytes == 0;
}

static void ping_peer(struct connection *c)
{
    if (c->protocol->ping == NULL || c->backlog.awaits_ping)
        return;
    c->backlog.awaits_ping = true;
    shard_timer_set(c->shard, &c->backlog.timer,
                    c->shard->now_ns + PING_TIMEOUT_NS);
    c->protocol->ping(c->state);
}

void connection_ping_returned(struct connection *c)
{
    c->backlog.awaits_ping = false;
}

void backlog_measure(struct connection *c, size_t len)
{
    struct input_backlog *backlog = &c->backlog;

    backlog->age_ns = may_have_waited(c) ? time_since_data_ns(c->fd) : 0;
    /* A read that leaves space in the buffer has emptied the socket. */
    backlog->arrived_bytes =
        c->read_bytes + len + (len == INPUT_BYTES ? unread_bytes(c->fd) : 0);
    if (len == INPUT_BYTES && backlog->age_ns >= STALL_NS)
        ping_peer(c);
}

uint64_t connection_input_age_ns(const struct connection *c)
{
    return c->backlog.age_ns;
}

/* ---- waiting ---- */

/* The end of the input counts as lying beyond all bytes. */
static uint64_t backlog_end(const struct connection *c)
{
    return c->backlog.has_fin ? UINT64_MAX : c->backlog.arrived_bytes;
}

/* The waits of a paused connection end, because it may stay paused until their requests
 * complete. Those of a closing connection continue until its protocol has canceled the
 * requests. */
static bool has_reached(const struct connection *c, uint64_t position)
{
    if (connection_is_closing(c) || c->backlog.is_discarded)
        return false;
    return !connection_reads(c) ||
           (c->read_bytes >= position && !c->backlog.awaits_ping);
}

void connection_await_backlog(struct connection *c, struct backlog_wait *wait)
{
    wait->position = backlog_end(c);
    if (has_reached(c, wait->position) && list_is_empty(&c->backlog.waits))
        wait->then(wait);
    else
        list_add(&c->backlog.waits, &wait->link);
}

/* The waits are in the order of their positions. */
static void end_waits(struct connection *c, bool all)
{
    while (!list_is_empty(&c->backlog.waits)) {
        struct backlog_wait *wait = container_of(list_first(&c->backlog.waits),
                                                 struct backlog_wait, link);

        if (!all && !has_reached(c, wait->position))
            return;
        list_remove(&wait->link);
        wait->then(wait);
    }
}

void backlog_check(struct connection *c)
{
    end_waits(c, false);
}

static void on_backlog_timer(struct shard_timer *timer)
{
    struct connection *c =
        container_of(timer, struct connection, backlog.timer);

    /* The ping has timed out, or its reply may never be read. */
    c->backlog.awaits_ping = false;
    backlog_check(c);
}

void backlog_check_soon(struct connection *c)
{
    if (!list_is_empty(&c->backlog.waits))
        shard_timer_set(c->shard, &c->backlog.timer, c->shard->now_ns);
}

void backlog_open(struct connection *c)
{
    list_init(&c->backlog.waits);
    shard_timer_init(&c->backlog.timer, on_backlog_timer);
}

void backlog_close(struct connection *c)
{
    end_waits(c, true);
    shard_timer_clear(c->shard, &c->backlog.timer);
}
