/* Admits client connections to the shards, and keeps their number within the clients' share
 * of base/descriptor_shares.h.
 *
 *   Up to the limit    The socket goes to the next shard.
 *   Above the limit    The socket is still served, and the shards close connections until the
 *                      limit holds again: idle ones, and those of a holder that has by far the
 *                      most (holder_rules.h).
 *   At the hard limit  shards_are_full makes the listener stop accepting, so new clients wait
 *                      in the kernel's backlog.
 *
 * Health checks that arrive at the limit have a small limit of their own, and no holders. */
#include "internal.h"

#include "chorad/base/descriptor_shares.h"
#include "chorad/base/units.h"

#include <stdlib.h>

#define EVICT_RETRY_NS (20 * NS_PER_MS)
/* See eviction.c. */
#define CLIENT_GRACE_NS NS_PER_S
#define HEALTH_CHECK_GRACE_NS (200 * NS_PER_MS)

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
    holders_init(&shards->holders, shards->limits[CONNECTION_CLIENT].soft);
    eviction_open(shards);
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

/* ---- on a shard ---- */

/* The timer repeats while a limit is exceeded, because connections may become idle later. */
static void schedule_eviction(struct shard *shard)
{
    eviction_warn_of_limit(shard);
    if (!shard->evicting)
        shard_timer_set(shard, &shard->evict_timer,
                        shard->now_ns + EVICT_RETRY_NS);
    shard->evicting = true;
}

/* Each shard evicts its part of the excess, except that health checks share one shard. */
static void evict_excess(struct shard_timer *timer)
{
    struct shard *shard = container_of(timer, struct shard, evict_timer);
    const struct shards *shards = shard->shards;
    size_t checks = excess_of(&shards->limits[CONNECTION_HEALTH_CHECK]);
    size_t clients;

    shard->evicting = false;
    newcomers_review(shard);
    clients = (holders_excess(&shards->holders) + shards->n - 1) / shards->n;
    while (clients > 0 && evict_excess_connection(shard))
        clients--;
    while (checks > 0 && evict_health_check(shard))
        checks--;
    if (checks > 0 || excess_of(&shards->limits[CONNECTION_CLIENT]) > 0 ||
        !list_is_empty(&shard->newcomers))
        schedule_eviction(shard);
}

static void on_limit_exceeded(struct loop_task *task)
{
    struct shard *shard = container_of(task, struct shard, limit_task);

    atomic_store(&shard->limit_task_posted, false);
    schedule_eviction(shard);
}

void descriptor_limit_open_shard(struct shard *shard)
{
    list_init(&shard->newcomers);
    shard_timer_init(&shard->evict_timer, evict_excess);
    shard->limit_task.run = on_limit_exceeded;
}

static void open_arrival(const struct arrival *arrival)
{
    struct shard *shard = arrival->shard;
    bool is_over = excess_of(&shard->shards->limits[arrival->kind]) > 0;
    struct connection *c;

    if (is_over && arrival->kind == CONNECTION_HEALTH_CHECK)
        (void)evict_health_check(shard);
    c = connection_open(shard, arrival->fd, arrival->kind, arrival->protocol,
                        arrival->arg);
    if (c == NULL)
        shards_close_socket(shard->shards, arrival->fd, arrival->kind);
    else if (arrival->kind == CONNECTION_CLIENT)
        newcomer_arrive(c);
    if (is_over || !list_is_empty(&shard->newcomers))
        schedule_eviction(shard);
}

static void take_arrival(struct loop_task *task)
{
    struct arrival *arrival = container_of(task, struct arrival, task);

    if (arrival->shard->draining)
        shards_close_socket(arrival->shard->shards, arrival->fd, arrival->kind);
    else
        open_arrival(arrival);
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

/* The connection that has to go may be on any shard. */
static void notify_of_limit(struct shards *shards)
{
    for (unsigned i = 0; i < shards->n; i++)
        if (!atomic_exchange(&shards->list[i].limit_task_posted, true))
            shard_post(&shards->list[i], &shards->list[i].limit_task);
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
    if (excess_of(&shards->limits[CONNECTION_CLIENT]) > 0)
        notify_of_limit(shards);
    shard_post(arrival->shard, &arrival->task);
}

void shards_take(struct shards *shards, int fd,
                 const struct connection_protocol *protocol, void *arg)
{
    shards_take_as(shards, CONNECTION_CLIENT, fd, protocol, arg);
}
