/* Starts and stops the shard threads, and assigns each new socket to one. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/cpu.h"
#include "chorad/base/metrics.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define SHARDS_MAX 8
/* The most handshake jobs that may wait for a thread. With 2,048-bit RSA keys,
 * one core completes this many within the handshake timeout. */
#define HANDSHAKES_WAITING_MAX 4096
/* The most sockets above max_connections that may wait for their shard to evict an idle
 * connection. Each uses a file descriptor of the reserve for the member's own files. */
#define ARRIVALS_OVER_LIMIT_MAX 32
/* The most connections from shards_take_reserved. They use the same reserve. */
#define RESERVED_CONNECTIONS_MAX 16

/* Returns the number of CPUs, at most SHARDS_MAX. */
static unsigned default_shards(void)
{
    unsigned n = cpu_count();

    return n > SHARDS_MAX ? SHARDS_MAX : n;
}

static void *run_shard(void *arg)
{
    struct shard *shard = arg;
    const struct shards *shards = shard->shards;

    for (unsigned i = 0; i < shards->users_n; i++)
        if (shards->users[i].open != NULL)
            shards->users[i].open(shards->users[i].arg, shard);
    /* The shards_user hooks run on the shard's thread, so their per-shard state
     * needs no lock. */
    shard_loop_run(shard);
    for (unsigned i = 0; i < shards->users_n; i++)
        if (shards->users[i].close != NULL)
            shards->users[i].close(shards->users[i].arg, shard);
    return NULL;
}

/* Starts the thread with all signals blocked, so that they are delivered to the
 * thread that handles them. */
static void start_shard_thread(struct shard *shard)
{
    sigset_t all;
    sigset_t before;
    int err;

    (void)sigfillset(&all);
    err = pthread_sigmask(SIG_BLOCK, &all, &before);
    CHECK(err == 0);
    err = pthread_create(&shard->thread, NULL, run_shard, shard);
    CHECK(err == 0);
    err = pthread_sigmask(SIG_SETMASK, &before, NULL);
    CHECK(err == 0);
    (void)snprintf(shard->name, sizeof(shard->name), "%.8s-%u",
                   shard->shards->config.name, shard->index);
    (void)pthread_setname_np(shard->thread, shard->name);
}

static double read_connections(void *arg)
{
    struct shards *shards = arg;

    return (double)(atomic_load_explicit(&shards->connections_n,
                                         memory_order_relaxed) +
                    atomic_load_explicit(&shards->reserved_n,
                                         memory_order_relaxed));
}

struct shards *shards_open(const struct shards_config *config)
{
    struct shards *shards = mem_zalloc(sizeof(*shards));

    shards->config = *config;
    shards->n = config->n > 0 ? config->n : default_shards();
    shards->list = mem_zalloc(shards->n * sizeof(shards->list[0]));
    shards->handshakes = pool_open(&(struct pool_config){
        .name = "handshake",
        .threads_max = pool_cpu_threads(cpu_count()),
        .waiting_max = HANDSHAKES_WAITING_MAX,
        .keeps_threads = true,
    });
    overload_open(shards);
    for (unsigned i = 0; i < shards->n; i++) {
        struct shard *shard = &shards->list[i];

        shard->shards = shards;
        shard->index = i;
        shard_loop_open(shard);
    }
    metric_read(METRIC_GAUGE, "chorad_client_connections",
                "Open client connections, including those of the console.",
                NULL, 0, (struct metric_source){read_connections, shards});
    return shards;
}

void shards_add_user(struct shards *shards, const struct shards_user *user)
{
    CHECK(shards->users_n < USERS_MAX);
    shards->users[shards->users_n++] = *user;
}

void shards_start(struct shards *shards)
{
    for (unsigned i = 0; i < shards->n; i++)
        start_shard_thread(&shards->list[i]);
}

static void stop_task(struct loop_task *task)
{
    shard_loop_stop(container_of(task, struct shard, stop));
}

void shards_close(struct shards *shards)
{
    metric_forget(shards);
    pool_stop(shards->handshakes);
    for (unsigned i = 0; i < shards->n; i++) {
        shards->list[i].stop.run = stop_task;
        shard_post(&shards->list[i], &shards->list[i].stop);
    }
    for (unsigned i = 0; i < shards->n; i++) {
        int err = pthread_join(shards->list[i].thread, NULL);

        CHECK(err == 0);
        shard_loop_close(&shards->list[i]);
    }
    overload_close(shards);
    pool_close(shards->handshakes);
    free(shards->list);
    free(shards);
}

unsigned shards_n(const struct shards *shards)
{
    return shards->n;
}

struct shard *shards_at(struct shards *shards, unsigned index)
{
    CHECK(index < shards->n);
    return &shards->list[index];
}

unsigned shard_index(const struct shard *shard)
{
    return shard->index;
}

uint64_t shard_now_ns(const struct shard *shard)
{
    return shard->now_ns;
}

/* ---- new connections ------------------------------------------------- */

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

/* Returns true if a new connection fits. At the limit, evicts an idle
 * connection: otherwise idle connections could keep all other clients out. */
static bool has_connection_room(struct shard *shard)
{
    struct shards *shards = shard->shards;
    size_t max = shards->config.max_connections;

    return max == 0 ||
           atomic_load_explicit(&shards->connections_n, memory_order_relaxed) <=
               max ||
           connection_evict(shard);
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
               max + ARRIVALS_OVER_LIMIT_MAX;
}

bool shards_have_reserve(const struct shards *shards)
{
    return atomic_load_explicit(&shards->reserved_n, memory_order_relaxed) <
           RESERVED_CONNECTIONS_MAX;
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
