/* Connects the shards to the memory budget: runs its ticks, closes stalled
 * connections, and publishes its metrics. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"

#define TICKS_PER_CHECK (1000 / BUDGET_TICK_MS)

static const char *const kind_names[BUDGET_KINDS] = {
    "receiving", "reserved", "executing", "waiting", "sending"};

static double read_budget_used(void *arg)
{
    const struct budget_gauge *gauge = arg;

    return (double)budget_used(gauge->budget, gauge->kind);
}

static double read_throttled(void *arg)
{
    return (double)budget_throttled(arg);
}

void overload_open(struct shards *shards)
{
    size_t limit = shards->config.memory_budget;

    budget_init(&shards->budget, limit > 0 ? limit : BUDGET_DEFAULT_MAX,
                shards->n);
    metric_set(metric_gauge("chorad_memory_budget_bytes",
                            "Memory budget for client requests and responses.",
                            NULL, 0),
               (double)shards->budget.limit);
    for (int kind = 0; kind < BUDGET_KINDS; kind++) {
        shards->gauges[kind] =
            (struct budget_gauge){&shards->budget, (enum budget_kind)kind};
        metric_read(
            METRIC_GAUGE, "chorad_memory_budget_used_bytes",
            "Used memory budget, by the state of the requests.",
            &(struct metric_label){"state", kind_names[kind]}, 1,
            (struct metric_source){read_budget_used, &shards->gauges[kind]});
    }
    metric_read(METRIC_GAUGE, "chorad_overload_throttled_connections",
                "Client connections that are not read until memory is free.",
                NULL, 0,
                (struct metric_source){read_throttled, &shards->budget});
    shards->refused = metric_counter(
        "chorad_overload_refused_total",
        "Requests refused because the memory budget or a queue was full.", NULL,
        0);
    shards->stalled = metric_counter(
        "chorad_overload_closed_connections_total",
        "Stalled client connections closed to free memory for others.", NULL,
        0);
}

void overload_close(struct shards *shards)
{
    for (int kind = 0; kind < BUDGET_KINDS; kind++)
        metric_forget(&shards->gauges[kind]);
    metric_forget(&shards->budget);
    budget_close(&shards->budget);
}

void shard_count_refusal(struct shard *shard)
{
    metric_inc(shard->shards->refused);
}

struct budget_account *shard_account(const struct shard *shard)
{
    return shard->account;
}

struct budget_account *connection_account(const struct connection *c)
{
    return c->account;
}

static void close_stalled(struct shard *shard)
{
    const char *example = NULL;
    uint64_t closed = 0;

    LIST_FOR_EACH (link, &shard->all) {
        struct connection *c = container_of(link, struct connection, link);
        uint64_t total = c->read_bytes + connection_written(c);
        uint64_t moved = total - c->checked_bytes;

        c->checked_bytes = total;
        if (c->aborted || !budget_is_stalled(c->account, (size_t)moved))
            continue;
        example = connection_peer(c);
        closed++;
        connection_abort(c);
    }
    if (closed == 0)
        return;
    metric_add(shard->shards->stalled, (double)closed);
    log_warn("closed stalled client connections: other clients need their "
             "share of the memory budget",
             LOG_U64("connections", closed), LOG_STR("remote-addr", example));
}

static void on_budget_tick(struct shard_timer *timer)
{
    struct shard *shard = container_of(timer, struct shard, budget_timer);

    shard->budget_ticking = false;
    budget_tick(shard->account->part);
    if (++shard->budget_ticks % TICKS_PER_CHECK == 0)
        close_stalled(shard);
}

void overload_schedule(struct shard *shard)
{
    if (shard->budget_ticking || !budget_needs_ticks(shard->account->part))
        return;
    shard->budget_ticking = true;
    shard_timer_init(&shard->budget_timer, on_budget_tick);
    shard_timer_set(shard, &shard->budget_timer,
                    shard->now_ns + BUDGET_TICK_MS * NS_PER_MS);
}
