/* Starts and stops the gRPC server on all shards. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <time.h>

/* ---- start ----------------------------------------------------------- */

/* Numbers all methods. The number is the index of the method's counters on each
 * shard. */
static void list_methods(struct rpc_server *server)
{
    const struct rpc_service *const *service;
    unsigned n = 0;

    for (service = server->config.services; *service != NULL; service++)
        server->methods_n += (unsigned)(*service)->n;
    server->methods =
        mem_zalloc((server->methods_n + 1) * sizeof(server->methods[0]));
    for (service = server->config.services; *service != NULL; service++)
        for (size_t i = 0; i < (*service)->n; i++, n++) {
            server->methods[n].service = *service;
            server->methods[n].method = &(*service)->methods[i];
            server->methods[n].index = n;
        }
    for (server->paths_n = 16; server->paths_n < 4 * server->methods_n;)
        server->paths_n *= 2;
}

static struct http2_config http2_settings(struct rpc_server *server)
{
    const struct rpc_config *config = &server->config;

    return (struct http2_config){
        .handler = &grpc_handler,
        .max_concurrent_streams = config->max_concurrent_streams,
        .keepalive_min_ms = config->keepalive_min_ms,
        .keepalive_interval_ms = config->keepalive_interval_ms,
        .keepalive_timeout_ms = config->keepalive_timeout_ms,
        .arg = server,
    };
}

/* Runs on the shard's thread. */
static void open_shard(void *arg, struct shard *thread)
{
    struct rpc_server *server = arg;
    struct rpc_shard *shard = &server->shards[shard_index(thread)];

    if (server->config.open_local != NULL)
        shard->local =
            server->config.open_local(server->config.ctx, shard->index);
}

/* Runs the remaining posted tasks, as rpc_post promises, and only then frees
 * the services' per-shard state, which those tasks may need. */
static void close_shard(void *arg, struct shard *thread)
{
    struct rpc_server *server = arg;
    struct rpc_shard *shard = &server->shards[shard_index(thread)];

    shard_run_all(shard);
    if (server->config.close_local != NULL)
        server->config.close_local(server->config.ctx, shard->local);
}

static void init_shards(struct rpc_server *server)
{
    server->shards = mem_zalloc(server->shards_n * sizeof(server->shards[0]));
    for (unsigned i = 0; i < server->shards_n; i++) {
        struct rpc_shard *shard = &server->shards[i];

        shard->server = server;
        shard->shard = shards_at(server->config.shards, i);
        shard->index = i;
        shard_posts_init(shard);
        paths_open(shard);
    }
}

/* Timed waits use the monotonic clock, so that setting the wall clock back
 * cannot prolong a shutdown. */
static void init_server_locks(struct rpc_server *server)
{
    pthread_condattr_t attr;
    int err = pthread_mutex_init(&server->lock, NULL);
    CHECK(err == 0);
    err = pthread_condattr_init(&attr);
    CHECK(err == 0);
    err = pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    CHECK(err == 0);
    err = pthread_cond_init(&server->changed, &attr);
    CHECK(err == 0);
    (void)pthread_condattr_destroy(&attr);
}

struct rpc_server *rpc_open(const struct rpc_config *config)
{
    struct rpc_server *server = mem_zalloc(sizeof(*server));
    struct shards_user user = {
        .open = open_shard, .close = close_shard, .arg = server};

    server->config = *config;
    server->shards_n = shards_n(config->shards);
    init_server_locks(server);
    list_methods(server);
    server->http2 = http2_settings(server);
    http2_metrics_open();
    rpc_metrics_open(server);
    init_shards(server);
    shards_add_user(config->shards, &user);
    return server;
}

/* ---- connections ----------------------------------------------------- */

struct http2_config *rpc_http2(struct rpc_server *server)
{
    return &server->http2;
}

uint64_t rpc_calls_open(const struct rpc_server *server)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < server->shards_n; i++)
        sum += counted(&server->shards[i].open_n);
    return sum;
}

/* ---- stop ------------------------------------------------------------ */

void rpc_leader_lost(struct rpc_server *server)
{
    for (unsigned i = 0; i < server->shards_n; i++)
        shard_notify_streams(&server->shards[i], NOTICE_LEADER_LOST);
}

void rpc_visit_calls(struct rpc_server *server,
                     void (*visit)(struct rpc_call *call))
{
    atomic_store(&server->visit, visit);
    for (unsigned i = 0; i < server->shards_n; i++)
        shard_notify_streams(&server->shards[i], NOTICE_VISIT);
}

void rpc_drain(struct rpc_server *server)
{
    if (atomic_exchange(&server->draining, true))
        return;
    for (unsigned i = 0; i < server->shards_n; i++)
        shard_drain(&server->shards[i]);
}

/* Waits until no shard has calls, for at most `timeout_ms`. UINT64_MAX means no
 * limit. */
static void wait_quiet(struct rpc_server *server, uint64_t timeout_ms)
{
    struct timespec until = {0};
    int err = 0;

    if (timeout_ms != UINT64_MAX) {
        uint64_t until_ns = clock_mono_ns() + timeout_ms * NS_PER_MS;

        until.tv_sec = (time_t)(until_ns / NS_PER_S);
        until.tv_nsec = (long)(until_ns % NS_PER_S);
    }
    pthread_mutex_lock(&server->lock);
    while (server->quiet_n < server->shards_n && err == 0)
        err = timeout_ms == UINT64_MAX
                  ? pthread_cond_wait(&server->changed, &server->lock)
                  : pthread_cond_timedwait(&server->changed, &server->lock,
                                           &until);
    pthread_mutex_unlock(&server->lock);
}

/* Runs after shards_close, so no other thread uses this memory. */
static void free_shards(struct rpc_server *server)
{
    for (unsigned i = 0; i < server->shards_n; i++) {
        struct rpc_shard *shard = &server->shards[i];

        rpc_call_close_pool(shard);
        buf_close(&shard->scratch);
        buf_close(&shard->joined);
        queue_close(&shard->posted);
        free(shard->slots);
        free(shard->by_path);
        free(shard->load.clients);
        free(shard->load.prefixes);
    }
    free(server->shards);
}

void rpc_stop(struct rpc_server *server, uint64_t timeout_ms)
{
    rpc_drain(server);
    wait_quiet(server, timeout_ms);
    for (unsigned i = 0; i < server->shards_n; i++)
        shard_cancel(&server->shards[i]);
    rpc_metrics_close(server);
    /* Wait until the handlers have responded to the calls that they still
     * hold. */
    wait_quiet(server, UINT64_MAX);
}

void rpc_close(struct rpc_server *server)
{
    free_shards(server);
    free(server->methods);
    (void)pthread_cond_destroy(&server->changed);
    (void)pthread_mutex_destroy(&server->lock);
    free(server);
}
