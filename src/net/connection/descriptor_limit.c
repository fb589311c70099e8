/* Admits each new client connection to a shard, or refuses it for lack of file descriptors.
 * The limit is max_connections, the clients' share of base/descriptor_shares.h.
 *
 *   Below the limit       The socket goes to the next shard.
 *   At the limit          That shard evicts an idle connection. If it has none, it refuses the
 *                         new client by closing its socket.
 *   Far above the limit   While DESCRIPTORS_FOR_ARRIVALS sockets wait for that decision,
 *                         shards_are_full makes the listener stop accepting.
 *   Health checks         The first DESCRIPTORS_FOR_HEALTH_CHECKS reserved connections are
 *                         counted apart, and are never evicted. */
#include "internal.h"

#include "chorad/base/descriptor_shares.h"

#include <stdlib.h>
#include <unistd.h>

/* Bounds the time that one new connection spends on the search for an idle one. */
#define EVICT_CANDIDATES 256

struct arrival {
    struct loop_task task;
    struct shard *shard;
    const struct connection_protocol *protocol;
    void *arg;
    int fd;
    bool reserved;
};

static atomic_size_t *socket_count(struct shards *shards, bool reserved)
{
    return reserved ? &shards->reserved_n : &shards->connections_n;
}

void shards_close_socket(struct shards *shards, int fd, bool reserved)
{
    (void)close(fd);
    atomic_fetch_sub_explicit(socket_count(shards, reserved), 1,
                              memory_order_relaxed);
}

/* Closes the shard's idle connection with the oldest input. Returns false if it finds none
 * among the oldest EVICT_CANDIDATES connections. The output of `drain`, such as a
 * GOAWAY, is sent only if the socket accepts it at once. */
static bool evict_idle_connection(struct shard *shard)
{
    const struct list *link = shard->all.prev;

    for (unsigned i = 0; i < EVICT_CANDIDATES && link != &shard->all;
         i++, link = link->prev) {
        struct connection *c = container_of(link, struct connection, link);

        if (c->reserved || c->aborted || c->finishing ||
            c->protocol->is_idle == NULL || !c->protocol->is_idle(c->state))
            continue;
        if (c->protocol->drain != NULL)
            c->protocol->drain(c->state);
        (void)connection_flush(c);
        connection_abort(c);
        return true;
    }
    return false;
}

/* Returns true if a new connection fits. At the limit, evicts an idle
 * connection: otherwise idle connections could keep all other clients out. */
static bool has_connection_room(struct shard *shard)
{
    struct shards *shards = shard->shards;
    size_t max = shards->config.max_connections;

    return max == 0 ||
           atomic_load_explicit(&shards->connections_n, memory_order_relaxed) <=
               max ||
           evict_idle_connection(shard);
}

static void take_arrival(struct loop_task *task)
{
    struct arrival *arrival = container_of(task, struct arrival, task);
    struct shard *shard = arrival->shard;
    struct connection *connection = NULL;

    if (!shard->draining && (arrival->reserved || has_connection_room(shard)))
        connection = connection_open(shard, arrival->fd, arrival->protocol,
                                     arrival->arg);
    if (connection != NULL)
        connection->reserved = arrival->reserved;
    else
        shards_close_socket(shard->shards, arrival->fd, arrival->reserved);
    free(arrival);
}

bool shards_are_full(const struct shards *shards)
{
    size_t max = shards->config.max_connections;

    return max > 0 &&
           atomic_load_explicit(&shards->connections_n, memory_order_relaxed) >=
               max + DESCRIPTORS_FOR_ARRIVALS;
}

bool shards_have_reserve(const struct shards *shards)
{
    return atomic_load_explicit(&shards->reserved_n, memory_order_relaxed) <
           DESCRIPTORS_FOR_HEALTH_CHECKS;
}

static void post_arrival(struct shards *shards, int fd,
                         const struct connection_protocol *protocol, void *arg,
                         bool reserved)
{
    unsigned turn =
        atomic_fetch_add_explicit(&shards->next, 1, memory_order_relaxed);
    struct arrival *arrival = mem_zalloc(sizeof(*arrival));

    arrival->task.run = take_arrival;
    arrival->shard = &shards->list[turn % shards->n];
    arrival->protocol = protocol;
    arrival->arg = arg;
    arrival->fd = fd;
    arrival->reserved = reserved;
    /* The connection is counted now, so that sockets that still wait for their
     * shard count toward max_connections. */
    atomic_fetch_add_explicit(socket_count(shards, reserved), 1,
                              memory_order_relaxed);
    shard_post(arrival->shard, &arrival->task);
}

void shards_take(struct shards *shards, int fd,
                 const struct connection_protocol *protocol, void *arg)
{
    post_arrival(shards, fd, protocol, arg, false);
}

void shards_take_reserved(struct shards *shards, int fd,
                          const struct connection_protocol *protocol, void *arg)
{
    post_arrival(shards, fd, protocol, arg, true);
}
