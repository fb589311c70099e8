/* Reads and writes a peer's socket on the libuv loop. libuv has no stream
 * timeouts, so this file implements the read and write timeouts. */
#include "conn.h"
#include "chorad/base/address.h"
#include "chorad/base/check.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/queue.h"
#include "conn_state.h"
#include "conn_tls.h"
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* With these TCP keepalive settings, an idle connection to a vanished host
 * fails after about 25 s, unless conn_user_timeout overrides that time. */
#define KEEPALIVE_IDLE_S 10
#define KEEPALIVE_INTERVAL_S 5
#define KEEPALIVE_COUNT 3

void conn_end(struct conn *conn, const char *why)
{
    const struct conn_events *events = conn->events;

    if (events == NULL || conn->ended)
        return;
    conn->ended = true;
    (void)uv_read_stop((uv_stream_t *)&conn->tcp);
    net_timer_stop(conn->net, &conn->timer);
    events->ended(conn->arg, why);
}

/* ---- limits -------------------------------------------------------------- */

static void set_timer(struct conn *conn)
{
    uint64_t at = UINT64_MAX;
    uint64_t now = net_now_ms(conn->net);

    /* One timer serves both timeouts, and is set to the earlier one. */
    if (conn->read_ms != 0 && conn->reading)
        at = conn->read_at_ms;
    if (conn->write_ms != 0 && conn->writing && conn->write_at_ms < at)
        at = conn->write_at_ms;
    if (at != UINT64_MAX && !conn->ended)
        net_timer_set(conn->net, &conn->timer, at > now ? at - now : 0);
}

/* Returns true if received bytes are waiting in the socket, as they may be
 * after the loop has stalled. */
static bool socket_has_unread(const struct conn *conn)
{
    uv_os_fd_t fd;
    int n = 0;

    return uv_fileno((const uv_handle_t *)&conn->tcp, &fd) == 0 &&
           ioctl(fd, FIONREAD, &n) == 0 && n > 0;
}

static bool socket_has_room(const struct conn *conn)
{
    struct pollfd poll_fd = {.events = POLLOUT};

    return uv_fileno((const uv_handle_t *)&conn->tcp, &poll_fd.fd) == 0 &&
           poll(&poll_fd, 1, 0) > 0 && (poll_fd.revents & POLLOUT) != 0;
}

/* Returns true if libuv's write queue has shrunk since the last check, or if
 * the socket is writable. In the second case, the delay is on this side. */
static bool write_moves(struct conn *conn)
{
    size_t left = uv_stream_get_write_queue_size((uv_stream_t *)&conn->tcp);
    bool moves = left != conn->write_left;

    conn->write_left = left;
    return moves || socket_has_room(conn);
}

static void on_conn_limit(struct net_timer *timer)
{
    struct conn *conn = container_of(timer, struct conn, timer);
    uint64_t now = net_now_ms(conn->net);
    char why[64];

    /* A timeout is ignored if a stall of this process can explain it, that is,
     * if the socket has unread bytes or free send buffer space. */
    if (conn->read_ms != 0 && conn->reading && now >= conn->read_at_ms) {
        if (!socket_has_unread(conn)) {
            (void)snprintf(why, sizeof(why), "read timed out after %llu ms",
                           (unsigned long long)conn->read_ms);
            conn_end(conn, why);
            return;
        }
        conn->read_at_ms = now + conn->read_ms;
    }
    if (conn->write_ms != 0 && conn->writing && now >= conn->write_at_ms) {
        if (!write_moves(conn)) {
            (void)snprintf(why, sizeof(why), "write timed out after %llu ms",
                           (unsigned long long)conn->write_ms);
            conn_end(conn, why);
            return;
        }
        conn->write_at_ms = now + conn->write_ms;
    }
    set_timer(conn);
}

void conn_limit(struct conn *conn, uint64_t read_ms, uint64_t write_ms)
{
    uint64_t now = net_now_ms(conn->net);

    net_timer_stop(conn->net, &conn->timer);
    conn->read_ms = read_ms;
    conn->write_ms = write_ms;
    conn->read_at_ms = now + read_ms;
    conn->write_at_ms = now + write_ms;
    set_timer(conn);
}

static void set_option(struct conn *conn, int level, int option, int value)
{
    uv_os_fd_t fd;

    /* Errors are ignored, because not every socket supports every option and
     * none is essential. */
    if (uv_fileno((const uv_handle_t *)&conn->tcp, &fd) == 0)
        (void)setsockopt(fd, level, option, &value, sizeof(value));
}

void conn_user_timeout(struct conn *conn, unsigned ms)
{
    set_option(conn, IPPROTO_TCP, TCP_USER_TIMEOUT, (int)ms);
}

/* ---- reading ------------------------------------------------------------- */

static void on_conn_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    const struct conn *conn = handle->data;

    (void)suggested;
    /* All connections share one buffer, because each read is handled before the
     * next begins. */
    *buf = uv_buf_init((char *)conn->net->scratch, NET_SCRATCH);
}

static void on_conn_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct conn *conn = stream->data;
    enum loop_timer_part before = loop_timer_part(TURN_PEERS_READ);

    if (n > 0) {
        if (conn->read_ms != 0) {
            conn->read_at_ms = net_now_ms(conn->net) + conn->read_ms;
            /* A running timer is not reset on each read. It checks read_at_ms
             * when it fires. */
            if (!net_timer_is_set(&conn->timer))
                set_timer(conn);
        }
        if (conn->tls != NULL)
            conn_tls_input(conn, bytes_of(buf->base, (size_t)n));
        else
            conn->events->data(conn->arg, bytes_of(buf->base, (size_t)n));
    } else if (n < 0) {
        const char *why = n == UV_EOF ? CONN_EOF : uv_strerror((int)n);

        conn_end(conn, conn->tls != NULL ? conn_tls_ended(conn, why) : why);
    }
    loop_timer_part(before);
}

static void start_reading(struct conn *conn)
{
    int err =
        uv_read_start((uv_stream_t *)&conn->tcp, on_conn_alloc, on_conn_read);

    CHECK(err == 0 || err == UV_EALREADY);
}

static void read_on(struct conn *conn)
{
    if (conn->reading || conn->ended)
        return;
    conn->reading = true;
    conn->read_at_ms = net_now_ms(conn->net) + conn->read_ms;
    start_reading(conn);
    set_timer(conn);
}

void conn_hold(struct conn *conn, bool hold)
{
    if (hold)
        (void)uv_read_stop((uv_stream_t *)&conn->tcp);
    else if (conn->reading && !conn->ended)
        start_reading(conn);
}

void conn_pause(struct conn *conn, bool pause)
{
    if (!pause) {
        read_on(conn);
        return;
    }
    conn->reading = false;
    (void)uv_read_stop((uv_stream_t *)&conn->tcp);
}

/* ---- writing ------------------------------------------------------------- */

static void on_conn_written(uv_write_t *write, int status)
{
    struct conn *conn = write->handle->data;
    const struct conn_events *events = conn->events;

    conn->writing = false;
    if (events == NULL || conn->ended)
        return;
    if (status < 0)
        conn_end(conn, uv_strerror(status));
    else if (conn->tls != NULL)
        conn_tls_written(conn);
    else if (events->written != NULL)
        events->written(conn->arg);
}

int conn_write_socket(struct conn *conn, uv_buf_t *pieces, size_t count)
{
    uv_stream_t *stream = (uv_stream_t *)&conn->tcp;
    size_t done;
    int err;

    /* The socket usually accepts all bytes at once, and then no callback is
     * needed. */
    err = uv_try_write(stream, pieces, (unsigned)count);
    if (err < 0 && err != UV_EAGAIN)
        return err;
    done = err > 0 ? (size_t)err : 0;
    /* The bytes already sent are skipped. libuv writes the rest when the socket
     * becomes writable. */
    while (count > 0 && done >= pieces[0].len) {
        done -= pieces[0].len;
        pieces++;
        count--;
    }
    if (count == 0)
        return 0;
    pieces[0].base += done;
    pieces[0].len -= done;
    err = uv_write(&conn->write, stream, pieces, (unsigned)count,
                   on_conn_written);
    if (err < 0)
        return err;
    conn->writing = true;
    conn->write_left = uv_stream_get_write_queue_size(stream);
    conn->write_at_ms = net_now_ms(conn->net) + conn->write_ms;
    set_timer(conn);
    return 0;
}

int conn_write(struct conn *conn, uv_buf_t *pieces, size_t count)
{
    CHECK(!conn_is_writing(conn));
    return conn->tls != NULL ? conn_tls_write(conn, pieces, count)
                             : conn_write_socket(conn, pieces, count);
}

bool conn_is_writing(const struct conn *conn)
{
    return conn->tls != NULL ? conn->tls->lent : conn->writing;
}

/* Calls shutdown(2) directly, because the owner would have to wait for the
 * callback of uv_shutdown. */
void conn_end_direction(struct conn *conn)
{
    uv_os_fd_t fd;

    if (uv_fileno((const uv_handle_t *)&conn->tcp, &fd) == 0)
        (void)shutdown(fd, SHUT_WR);
}

void conn_finish(struct conn *conn)
{
    if (conn->tls != NULL)
        conn_tls_finish(conn);
    else
        conn_end_direction(conn);
}

/* ---- lifecycle ----------------------------------------------------------- */

struct conn *conn_alloc(struct net *net)
{
    struct conn *conn = mem_zalloc(sizeof(*conn));
    int err = uv_tcp_init(net->loop, &conn->tcp);

    CHECK(err == 0);
    net_handle_opened(net);
    conn->net = net;
    conn->tcp.data = conn;
    conn->timer.due = on_conn_limit;
    return conn;
}

void conn_set_up(struct conn *conn)
{
    struct sockaddr_storage address = {0};
    int len = sizeof(address);

    /* Nagle's algorithm is disabled, because Raft messages are small and
     * sensitive to latency. */
    set_option(conn, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(conn, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(conn, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
    set_option(conn, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
    set_option(conn, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_COUNT);
    (void)uv_tcp_getpeername(&conn->tcp, (struct sockaddr *)&address, &len);
    (void)address_text(&address, conn->remote, sizeof(conn->remote));
}

struct conn *conn_new(struct net *net, int fd)
{
    struct conn *conn = conn_alloc(net);

    /* This function owns the fd, so it closes it on failure. */
    if (uv_tcp_open(&conn->tcp, fd) != 0) {
        (void)close(fd);
        conn_close(conn, NULL, NULL);
        return NULL;
    }
    conn_set_up(conn);
    return conn;
}

void conn_use(struct conn *conn, const struct conn_events *events, void *arg)
{
    conn->events = events;
    conn->arg = arg;
    read_on(conn);
}

static void on_socket_closed(uv_handle_t *handle)
{
    struct conn *conn = handle->data;
    struct net *net = conn->net;

    if (conn->then != NULL)
        conn->then(conn->arg);
    if (conn->tls != NULL)
        conn_tls_free(conn->tls);
    free(conn);
    /* This call comes last, because closing the last handle lets the net's
     * shutdown proceed. */
    net_handle_closed(net);
}

void conn_close(struct conn *conn, void (*then)(void *arg), void *arg)
{
    if (conn->tls != NULL)
        conn_tls_close(conn);
    /* Clearing `events` keeps pending libuv callbacks from reaching the
     * owner. */
    conn->events = NULL;
    conn->ended = true;
    conn->then = then;
    conn->arg = arg;
    net_timer_stop(conn->net, &conn->timer);
    uv_close((uv_handle_t *)&conn->tcp, on_socket_closed);
}

const char *conn_remote(const struct conn *conn)
{
    return conn->remote;
}

uint64_t conn_origin(const struct conn *conn, bool dialed)
{
    union {
        struct sockaddr any;
        struct sockaddr_in in4;
        struct sockaddr_in6 in6;
    } address = {.in6 = {0}};
    int len = sizeof(address);
    struct ucred peer = {0};
    socklen_t peer_len = sizeof(peer);
    uv_os_fd_t fd;
    int err = dialed ? uv_tcp_getsockname(&conn->tcp, &address.any, &len)
                     : uv_tcp_getpeername(&conn->tcp, &address.any, &len);

    if (err < 0)
        return 0;
    if (address.any.sa_family == AF_INET)
        return ntohs(address.in4.sin_port);
    if (address.any.sa_family == AF_INET6)
        return ntohs(address.in6.sin6_port);
    if (dialed)
        return (uint64_t)getpid();
    if (uv_fileno((const uv_handle_t *)&conn->tcp, &fd) != 0 ||
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_len) != 0)
        return 0;
    return (uint64_t)peer.pid;
}
