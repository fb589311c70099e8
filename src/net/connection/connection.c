/* Manages one client connection: socket polling, reads, writes and closing.
 *
 *   open --finish--> finishing --all sent--> lingering --.
 *    |                   |                               v
 *    `---- abort, peer gone, error ----------------> aborted -> destroyed
 *
 * A lingering socket is shut down for sending, and its input is discarded for
 * up to LINGER_NS. Closing a socket with unread input would send a TCP reset,
 * which could make the client lose the last output. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define LINGER_NS NS_PER_S
/* The most reads per event while a lingering connection discards input. */
#define LINGER_READS 16

static void on_events(uv_poll_t *poll, int status, int events);

/* ---- lifecycle ------------------------------------------------------- */

bool connection_reads(const struct connection *c)
{
    return !c->paused && !c->finishing && !c->peer_ended;
}

static void set_events(struct connection *c)
{
    int events = 0;

    if (c->aborted)
        return;
    if (!connection_reads(c))
        backlog_check_soon(c);
    if (c->lingering || connection_reads(c))
        /* UV_DISCONNECT reports a FIN that follows unread input. */
        events |= UV_READABLE | UV_DISCONNECT;
    else
        /* While not reading, watch for the peer's FIN. After the FIN, a reset
         * may still follow, but libuv polls a socket only while some event is
         * watched. UV_PRIORITIZED serves as that event. */
        events |= c->end_notified ? UV_PRIORITIZED : UV_DISCONNECT;
    if (c->blocked)
        events |= UV_WRITABLE;
    if (events == c->events)
        return;
    c->events = events;
    if (events == 0)
        (void)uv_poll_stop(&c->poll);
    else if (uv_poll_start(&c->poll, events, on_events) != 0)
        connection_abort(c);
}

/* Records that input has arrived, and moves the connection to the front of
 * shard.by_input. */
static void heard_of(struct connection *c)
{
    struct list *connections = &c->shard->by_input[c->kind];

    c->input_ns = c->shard->now_ns;
    /* A busy connection among idle ones is usually at the front already. */
    if (connections->next == &c->by_input)
        return;
    list_remove(&c->by_input);
    list_add_first(connections, &c->by_input);
}

static void linger_over(struct shard_timer *timer)
{
    connection_abort(container_of(timer, struct connection, linger));
}

struct connection *connection_open(struct shard *shard, int fd,
                                   enum connection_kind kind,
                                   const struct connection_protocol *protocol,
                                   void *arg)
{
    struct connection *c = mem_zalloc(sizeof(*c));

    c->shard = shard;
    c->fd = fd;
    c->kind = kind;
    c->protocol = protocol;
    c->input_ns = c->grace_from_ns = shard->now_ns;
    shard_timer_init(&c->linger, linger_over);
    backlog_open(c);
    if (uv_poll_init(&shard->loop, &c->poll, fd) != 0) {
        free(c);
        return NULL;
    }
    c->poll.data = c;
    c->account = budget_account_new(shard->account->part);
    list_init(&c->newcomer.link);
    list_add_first(&shard->all, &c->link);
    list_add_first(&shard->by_input[kind], &c->by_input);
    c->state = protocol->open(c, arg);
    if (c->state == NULL)
        connection_abort(c);
    set_events(c);
    return c;
}

void connection_switch(struct connection *c,
                       const struct connection_protocol *protocol, void *arg,
                       struct bytes first)
{
    c->protocol = protocol;
    c->state = protocol->open(c, arg);
    if (c->state == NULL)
        connection_abort(c);
    else if (first.len > 0)
        protocol->input(c->state, first.data, first.len);
}

static void on_poll_closed(uv_handle_t *handle)
{
    struct connection *c = handle->data;

    free(c->peer);
    free(c);
}

void shards_close_socket(struct shards *shards, int fd,
                         enum connection_kind kind)
{
    (void)close(fd);
    atomic_fetch_sub_explicit(&shards->limits[kind].n, 1, memory_order_relaxed);
}

static void destroy_connection(struct connection *c)
{
    shard_timer_clear(c->shard, &c->linger);
    if (c->state != NULL)
        c->protocol->closed(c->state);
    backlog_close(c);
    output_close(&c->out, c->shard);
    if (c->secure != NULL)
        secure_close(c);
    budget_charge(c->account, BUDGET_SENDING, &c->unsent_charged, 0);
    budget_account_unref(c->account);
    list_remove(&c->link);
    list_remove(&c->by_input);
    list_remove(&c->newcomer.link);
    holding_close(c);
    /* Remove the descriptor from epoll before its number can be reused. */
    (void)uv_poll_stop(&c->poll);
    shards_close_socket(c->shard->shards, c->fd, c->kind);
    uv_close((uv_handle_t *)&c->poll, on_poll_closed);
    mem_trim_soon();
}

/* A protocol's `closed` callback may abort other connections, which adds them
 * to the front of shard->dying. Each connection is therefore unlinked before it
 * is destroyed. */
void connection_destroy(struct shard *shard, uint64_t until_ns)
{
    struct connection **at = &shard->dying;

    while (*at != NULL) {
        struct connection *c = *at;

        /* The dirty list still points to this connection, so a later call
         * destroys it. */
        if (c->dirty) {
            at = &c->next_dying;
            continue;
        }
        *at = c->next_dying;
        destroy_connection(c);
        if (clock_mono_ns() > until_ns)
            return;
    }
}

void connection_abort(struct connection *c)
{
    if (c->aborted)
        return;
    c->aborted = true;
    (void)uv_poll_stop(&c->poll);
    c->next_dying = c->shard->dying;
    c->shard->dying = c;
}

void connection_finish(struct connection *c)
{
    if (c->finishing)
        return;
    c->finishing = true;
    connection_want_output(c);
    set_events(c);
}

/* ---- input ----------------------------------------------------------- */

/* Calls the protocol's `end`, or aborts the connection. This happens at the end
 * of input, and also earlier if the peer disconnects while the connection is
 * paused or finishing. */
static void notify_end(struct connection *c)
{
    if (c->protocol->end == NULL || c->finishing) {
        connection_abort(c);
    } else if (!c->end_notified) {
        c->end_notified = true;
        c->protocol->end(c->state);
    }
    set_events(c);
}

void connection_peer_ended(struct connection *c)
{
    c->peer_ended = true;
    c->end_notified = false;
    notify_end(c);
}

/* Reads and discards the input of a lingering connection. */
static void throw_away(struct connection *c)
{
    for (unsigned i = 0; i < LINGER_READS; i++) {
        ssize_t n = read(c->fd, c->shard->input, INPUT_BYTES);

        if (n > 0)
            continue;
        if (n == 0 || (errno != EAGAIN && errno != EINTR))
            connection_abort(c);
        return;
    }
}

/* Reads once per loop iteration. If the socket has more input, the next
 * iteration reads it, after the other connections have been served. One read
 * may hold hundreds of requests. */
static void read_socket(struct connection *c)
{
    ssize_t n = read(c->fd, c->shard->input, INPUT_BYTES);

    if (n > 0) {
        backlog_measure(c, (size_t)n);
        heard_of(c);
        eviction_note_input(c, (size_t)n);
        if (c->secure != NULL)
            secure_input(c, bytes_of(c->shard->input, (size_t)n));
        else
            c->protocol->input(c->state, c->shard->input, (size_t)n);
        c->read_bytes += (size_t)n;
    } else if (n == 0) {
        connection_peer_ended(c);
    } else if (errno != EAGAIN && errno != EINTR) {
        connection_abort(c);
    }
    backlog_check(c);
}

static void on_events(uv_poll_t *poll, int status, int events)
{
    struct connection *c = poll->data;

    shard_turn(c->shard);
    if (c->aborted)
        return;
    /* No supported protocol uses TCP urgent data, so it is treated as an
     * error. */
    if (status != 0 || (events & UV_PRIORITIZED) != 0) {
        connection_abort(c);
        return;
    }
    if ((events & UV_WRITABLE) != 0) {
        c->blocked = false;
        set_events(c);
        connection_want_output(c);
    }
    c->backlog.has_fin |= (events & UV_DISCONNECT) != 0;
    if ((events & UV_DISCONNECT) != 0 && (c->events & UV_READABLE) == 0) {
        notify_end(c);
        return;
    }
    if ((events & UV_READABLE) == 0)
        return;
    if (c->lingering)
        throw_away(c);
    else if (!c->paused && !c->finishing)
        read_socket(c);
}

void connection_pause(struct connection *c)
{
    c->paused = true;
    set_events(c);
}

void connection_stop_reading(struct connection *c)
{
    c->backlog.is_discarded = true;
    connection_pause(c);
}

void connection_resume(struct connection *c)
{
    c->paused = false;
    set_events(c);
}

/* ---- output ---------------------------------------------------------- */

void connection_want_output(struct connection *c)
{
    struct shard *shard = c->shard;

    /* A blocked connection is flushed when its socket becomes writable. */
    if (c->dirty || c->aborted || c->blocked)
        return;
    c->dirty = true;
    c->next_dirty = NULL;
    *shard->dirty_tail = c;
    shard->dirty_tail = &c->next_dirty;
}

static void all_sent(struct connection *c)
{
    if (!c->finishing || c->lingering)
        return;
    /* If the peer has ended its input, no unread bytes can cause a reset, so
     * there is no need to linger. */
    if (c->peer_ended || shutdown(c->fd, SHUT_WR) != 0) {
        connection_abort(c);
        return;
    }
    c->lingering = true;
    shard_timer_set(c->shard, &c->linger, c->shard->now_ns + LINGER_NS);
    set_events(c);
}

bool connection_flush(struct connection *c)
{
    bool more = false;
    int error;

    if (c->aborted || c->lingering)
        return false;
    if (!c->finishing && c->protocol->output != NULL)
        /* Fill the queue before writing, so that this iteration's responses are
         * sent together. */
        more = c->protocol->output(c->state);
    if (c->aborted)
        return false;
    error = c->secure != NULL ? secure_write(c)
                              : output_write(&c->out, c->shard, c->fd);
    if (c->unsent_charged != connection_queued(c))
        budget_charge(c->account, BUDGET_SENDING, &c->unsent_charged,
                      connection_queued(c));
    if (error == EAGAIN) {
        c->blocked = true;
        set_events(c);
        return false;
    }
    if (error != 0) {
        connection_abort(c);
        return false;
    }
    /* TLS encrypts a limited amount per iteration, so plaintext may remain. */
    if (c->out.bytes > 0)
        return true;
    /* `output` may have called connection_finish. */
    if (c->finishing)
        all_sent(c);
    return more && !c->finishing;
}

/* ---- all connections of a shard -------------------------------------- */

void shard_drain_connections(struct shard *shard)
{
    shard->draining = true;
    LIST_FOR_EACH (link, &shard->all) {
        struct connection *c = container_of(link, struct connection, link);

        if (c->aborted || c->finishing)
            continue;
        if (c->protocol->drain != NULL)
            c->protocol->drain(c->state);
        else
            connection_finish(c);
    }
}

void shard_abort_connections(struct shard *shard)
{
    LIST_FOR_EACH (link, &shard->all)
        connection_abort(container_of(link, struct connection, link));
}

/* ---- accessors ------------------------------------------------------- */

struct shard *connection_shard(const struct connection *c)
{
    return c->shard;
}

void *connection_state(const struct connection *c)
{
    return c->state;
}

bool connection_is_closing(const struct connection *c)
{
    return c->aborted || c->finishing;
}

bool connection_is_read(const struct connection *c)
{
    return c->peer_ended;
}

uint64_t connection_last_input_ns(const struct connection *c)
{
    return c->input_ns;
}
