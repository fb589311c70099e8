/* Manages a shard's Watch state, which is created with its first stream and
 * lives until all shard threads have exited. */
#include "large.h"
#include "selective.h"

#include "chorad/base/clock.h"

#include <stdlib.h>

/* Registers the metrics, or looks them up if they already exist. */
static void open_metrics(struct watch_metrics *m)
{
    m->watchers = metric_gauge("etcd_debugging_mvcc_watcher_total",
                               "Total number of watchers.", NULL, 0);
    m->streams = metric_gauge("etcd_debugging_mvcc_watch_stream_total",
                              "Total number of watch streams.", NULL, 0);
    m->slow = metric_gauge("etcd_debugging_mvcc_slow_watcher_total",
                           "Total number of unsynced slow watchers.", NULL, 0);
    m->events =
        metric_counter("etcd_debugging_mvcc_events_total",
                       "Total number of events sent by this member.", NULL, 0);
    metric_gauge("etcd_debugging_mvcc_pending_events_total",
                 "Total number of pending events to be sent.", NULL, 0);
}

static struct watch_shard *new_shard(const struct rpc_call *call)
{
    const struct services_config *config = &services_of(call)->config;
    struct watch_shard *shard = mem_zalloc(sizeof(*shard));

    shard->changes = changes_of(call);
    shard->node = shard->changes->node;
    shard->rpc = shard->changes->rpc;
    shard->progress_interval_ns = (uint64_t)config->flags.watch_progress_ns;
    shard->max_message =
        config->max_request_bytes + service_limits()->fragment_extra_bytes;
    shard->prng.state = random_u64();
    shard->seed = prng_next(&shard->prng);
    shard->index = range_index_new(prng_next(&shard->prng));
    list_init(&shard->streams);
    list_init(&shard->awaiting_progress);
    list_init(&shard->behind);
    list_init(&shard->lists.by_use);
    shard->follower.batch = watch_batch;
    shard->follower.gap = watch_gap;
    open_metrics(&shard->metrics);
    return shard;
}

static void free_shard(struct watch_shard *shard)
{
    watch_large_drop(shard);
    change_lists_clear(shard);
    if (shard->reader != NULL)
        mvcc_reader_close(shard->reader);
    range_index_free(shard->index);
    free(shard->round.deliveries);
    free(shard->round.touched);
    free(shard);
}

struct watch_shard *watch_shard_of(const struct rpc_call *call)
{
    struct services *services = services_of(call);
    struct service_local *local = local_of(call);
    struct watch_shard *shard = local->watch;

    if (shard != NULL)
        return shard;
    shard = new_shard(call);
    local->watch = shard;
    /* Shards add themselves concurrently, while the main loop may be traversing
     * the list. */
    shard->next = atomic_load(&services->watch_shards);
    while (!atomic_compare_exchange_weak(&services->watch_shards, &shard->next,
                                         shard))
        continue;
    return shard;
}

/* As in etcd, the metrics are exported from startup, before the first stream
 * exists. */
void watches_open(void)
{
    struct watch_metrics metrics;

    open_metrics(&metrics);
}

void watches_close(struct services *services)
{
    struct watch_shard *shard = atomic_load(&services->watch_shards);

    while (shard != NULL) {
        struct watch_shard *next = shard->next;

        free_shard(shard);
        shard = next;
    }
}

void watches_tick(struct services *services)
{
    for (struct watch_shard *shard = atomic_load(&services->watch_shards);
         shard != NULL; shard = shard->next)
        watch_tick(shard);
}
