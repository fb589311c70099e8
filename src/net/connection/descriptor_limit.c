/* Admits client connections to the shards, and keeps their number within the clients' share
 * of base/descriptor_shares.h. No accepted connection is refused.
 *
 *   Up to the limit    The socket goes to the next shard.
 *   Above the limit    The socket is still served, and the shards close idle connections until
 *                      the limit holds again.
 *   At the hard limit  shards_are_full makes the listener stop accepting, so new clients wait
 *                      in the kernel's backlog.
 *
 * Health checks that arrive at the limit have a small limit of their own, with the same rules. */
#include "internal.h"

#include "chorad/base/descriptor_shares.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* Bounds the time of one search for an idle connection. */
#define EVICT_CANDIDATES 256
#define EVICT_RETRY_NS (20 * NS_PER_MS)
/* A connection is not evicted during its grace period, so that its client has time for the next
 * request. Progress restarts the period: a step of the TLS handshake, the end of a request, or
 * PROGRESS_BYTES of input. Less input does not, or a client could keep its descriptor by sending
 * a byte now and then. */
#define CLIENT_GRACE_NS NS_PER_S
#define PROGRESS_BYTES (16u << 10)
#define HEALTH_CHECK_GRACE_NS (200 * NS_PER_MS)
#define LIMIT_WARNING_EVERY_NS (10 * NS_PER_S)

struct arrival {
    struct loop_task task;
    struct shard *shard;
    const struct connection_protocol *protocol;
    void *arg;
    int fd;
    enum connection_kind kind;
};

void descriptor_limit_open(struct shards *shards)
{
    size_t max = shards->config.max_connections;

    shards->limits[CONNECTION_CLIENT] = (struct connection_limit){
        .soft = max > 0 ? max : SIZE_MAX,
        .hard = max > 0 ? max + DESCRIPTORS_FOR_ARRIVALS : SIZE_MAX,
        .grace_ns = CLIENT_GRACE_NS};
    shards->limits[CONNECTION_HEALTH_CHECK] =
        (struct connection_limit){.soft = DESCRIPTORS_FOR_HEALTH_CHECKS / 2,
                                  .hard = DESCRIPTORS_FOR_HEALTH_CHECKS,
                                  .grace_ns = HEALTH_CHECK_GRACE_NS};
}

static size_t connections_in(const struct connection_limit *limit)
{
    return atomic_load_explicit(&limit->n, memory_order_relaxed);
}

static size_t excess_of(const struct connection_limit *limit)
{
    size_t n = connections_in(limit);

    return n > limit->soft ? n - limit->soft : 0;
}

size_t shards_connections(const struct shards *shards)
{
    return connections_in(&shards->limits[CONNECTION_CLIENT]) +
           connections_in(&shards->limits[CONNECTION_HEALTH_CHECK]);
}

void shards_close_socket(struct shards *shards, int fd,
                         enum connection_kind kind)
{
    (void)close(fd);
    atomic_fetch_sub_explicit(&shards->limits[kind].n, 1, memory_order_relaxed);
}

/* ---- eviction, on a shard ---- */

/* A health check's period is not restarted, so that a few busy connections cannot keep all the
 * descriptors from a liveness probe. */
void connection_note_progress(struct connection *c)
{
    if (c->kind == CONNECTION_CLIENT)
        c->grace_from_ns = c->shard->now_ns;
}

void descriptor_limit_note_input(struct connection *c, size_t len)
{
    if (c->read_bytes % PROGRESS_BYTES + len >= PROGRESS_BYTES)
        connection_note_progress(c);
}

/* Returns for how long the socket has sent nothing, which includes its time in the listener's
 * backlog. A Unix socket does not record that. */
static uint64_t time_without_output_ns(int fd)
{
    struct tcp_info info;
    socklen_t len = sizeof(info);

    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0
               ? info.tcpi_last_data_sent * NS_PER_MS
               : 0;
}

/* A client that has made no progress yet may have used up its grace period in the backlog. */
static bool is_past_grace(const struct connection *c)
{
    uint64_t grace_ns = c->shard->shards->limits[c->kind].grace_ns;

    return c->grace_from_ns + grace_ns <= c->shard->now_ns ||
           (connection_written(c) == 0 && !c->dirty &&
            (c->kind != CONNECTION_CLIENT || c->read_bytes < PROGRESS_BYTES) &&
            time_without_output_ns(c->fd) >= grace_ns);
}

static bool may_evict(const struct connection *c)
{
    bool is_idle = c->finishing ? c->lingering
                                : c->protocol->is_idle != NULL &&
                                      c->protocol->is_idle(c->state);

    return !c->aborted && is_idle && is_past_grace(c) &&
           !backlog_has_unread_input(c);
}

/* Closes the shard's idle connection with the oldest input, or returns false. The connections
 * that it passes over go to the front, so that the next search examines others. The output of
 * `drain`, such as a GOAWAY, is sent only if the socket accepts it at once. */
static bool evict_idle_connection(struct shard *shard,
                                  enum connection_kind kind)
{
    struct list *connections = &shard->by_input[kind];
    const struct list *newest = list_first(connections);

    for (unsigned i = 0; i < EVICT_CANDIDATES && newest != NULL; i++) {
        struct list *link = connections->prev;
        struct connection *c = container_of(link, struct connection, by_input);

        list_remove(link);
        list_add_first(connections, link);
        if (may_evict(c)) {
            if (c->protocol->drain != NULL && !c->finishing)
                c->protocol->drain(c->state);
            (void)connection_flush(c);
            connection_abort(c);
            return true;
        }
        if (link == newest)
            break;
    }
    return false;
}

static void warn_of_limit(struct shard *shard)
{
    struct shards *shards = shard->shards;
    uint64_t due_ns = atomic_load(&shards->limit_warning_due_ns);

    if (shard->now_ns >= due_ns &&
        atomic_compare_exchange_strong(&shards->limit_warning_due_ns, &due_ns,
                                       shard->now_ns + LIMIT_WARNING_EVERY_NS))
        log_warn("client connections are at their limit; idle ones are "
                 "closed, and new clients wait while none is idle",
                 LOG_U64("max-connections", shards->config.max_connections),
                 LOG_STR("remedy", "raise the limit on open files, or find "
                                   "the client that leaks connections"));
}

/* Evicts up to `n` connections. The timer repeats the search while the limit is exceeded,
 * because connections may become idle later. */
static void make_room(struct shard *shard, enum connection_kind kind, size_t n)
{
    if (excess_of(&shard->shards->limits[kind]) == 0)
        return;
    warn_of_limit(shard);
    while (n > 0 && evict_idle_connection(shard, kind))
        n--;
    shard_timer_set(shard, &shard->evict_timer, shard->now_ns + EVICT_RETRY_NS);
}

/* Each shard evicts its part of the excess. */
static void evict_excess(struct shard_timer *timer)
{
    struct shard *shard = container_of(timer, struct shard, evict_timer);
    const struct shards *shards = shard->shards;

    for (enum connection_kind kind = 0; kind < CONNECTION_KINDS; kind++)
        make_room(shard, kind,
                  (excess_of(&shards->limits[kind]) + shards->n - 1) /
                      shards->n);
}

void descriptor_limit_open_shard(struct shard *shard)
{
    for (int kind = 0; kind < CONNECTION_KINDS; kind++)
        list_init(&shard->by_input[kind]);
    shard_timer_init(&shard->evict_timer, evict_excess);
}

static void take_arrival(struct loop_task *task)
{
    struct arrival *arrival = container_of(task, struct arrival, task);
    struct shard *shard = arrival->shard;

    if (!shard->draining)
        make_room(shard, arrival->kind, 1);
    if (shard->draining ||
        connection_open(shard, arrival->fd, arrival->kind, arrival->protocol,
                        arrival->arg) == NULL)
        shards_close_socket(shard->shards, arrival->fd, arrival->kind);
    free(arrival);
}

/* ---- admission, on the listener's thread ---- */

/* Below the clients' limit, a health check counts as a client, so that any number of scrapers
 * can keep their connections. */
static enum connection_kind kind_to_admit(const struct shards *shards,
                                          enum connection_kind kind)
{
    const struct connection_limit *clients = &shards->limits[CONNECTION_CLIENT];

    return connections_in(clients) < clients->soft ? CONNECTION_CLIENT : kind;
}

bool shards_are_full(const struct shards *shards, enum connection_kind kind)
{
    const struct connection_limit *limit =
        &shards->limits[kind_to_admit(shards, kind)];

    return connections_in(limit) >= limit->hard;
}

void shards_take_as(struct shards *shards, enum connection_kind kind, int fd,
                    const struct connection_protocol *protocol, void *arg)
{
    struct arrival *arrival = mem_zalloc(sizeof(*arrival));
    unsigned turn = 0;

    arrival->kind = kind_to_admit(shards, kind);
    /* The few health checks share one shard, so that each can evict any other. */
    if (arrival->kind == CONNECTION_CLIENT)
        turn =
            atomic_fetch_add_explicit(&shards->next, 1, memory_order_relaxed);
    arrival->task.run = take_arrival;
    arrival->shard = &shards->list[turn % shards->n];
    arrival->protocol = protocol;
    arrival->arg = arg;
    arrival->fd = fd;
    /* The connection is counted now, so that sockets that still wait for their
     * shard count toward the limit. */
    atomic_fetch_add_explicit(&shards->limits[arrival->kind].n, 1,
                              memory_order_relaxed);
    shard_post(arrival->shard, &arrival->task);
}

void shards_take(struct shards *shards, int fd,
                 const struct connection_protocol *protocol, void *arg)
{
    shards_take_as(shards, CONNECTION_CLIENT, fd, protocol, arg);
}
