/* Starts and stops the shard threads. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/cpu.h"
#include "chorad/base/metrics.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define SHARDS_MAX 8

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
    return (double)shards_connections(arg);
}

struct shards *shards_open(const struct shards_config *config)
{
    struct shards *shards = mem_zalloc(sizeof(*shards));

    shards->config = *config;
    shards->n = config->n > 0 ? config->n : default_shards();
    shards->list = mem_zalloc(shards->n * sizeof(shards->list[0]));
    shards->handshakes = handshake_pool_open();
    descriptor_limit_open(shards);
    overload_open(shards);
    for (unsigned i = 0; i < shards->n; i++) {
        struct shard *shard = &shards->list[i];

        shard->shards = shards;
        shard->index = i;
        shard_loop_open(shard);
        descriptor_limit_open_shard(shard);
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
    holders_close(&shards->holders);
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
