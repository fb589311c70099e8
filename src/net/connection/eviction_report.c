/* Registers the counters of evictions, and logs that the limit on connections is reached. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"

#define LIMIT_WARNING_EVERY_NS (10 * NS_PER_S)

void eviction_open(struct shards *shards)
{
    static const char *const reasons[EVICTION_REASONS] = {
        [EVICTION_IDLE] = "idle",
        [EVICTION_DISPLACED] = "displaced",
        [EVICTION_REFUSED] = "refused"};

    for (int i = 0; i < EVICTION_REASONS; i++)
        shards->evicted[i] = metric_counter(
            "chorad_client_connections_evicted_total",
            "Client connections closed at the limit on connections.",
            &(struct metric_label){"reason", reasons[i]}, 1);
}

static bool claim_warning(_Atomic uint64_t *shared_due_ns, uint64_t now_ns)
{
    uint64_t due_ns = atomic_load(shared_due_ns);

    return now_ns >= due_ns &&
           atomic_compare_exchange_strong(shared_due_ns, &due_ns,
                                          now_ns + LIMIT_WARNING_EVERY_NS);
}

void eviction_warn_of_limit(struct shard *shard)
{
    struct shards *shards = shard->shards;

    if (claim_warning(&shards->limit_warning_due_ns, shard->now_ns))
        log_warn("client connections are at their limit; idle ones are closed, "
                 "and new clients may wait or be refused",
                 LOG_U64("max-connections", shards->config.max_connections),
                 LOG_STR("remedy", "raise the limit on open files, or find "
                                   "the client that leaks connections"));
}

void eviction_warn_of_holder(struct connection *c)
{
    struct shards *shards = c->shard->shards;
    const struct holder *holder = holder_of(c);
    struct arena arena = {0};

    if (!claim_warning(&shards->holder_warning_due_ns, c->shard->now_ns))
        return;
    log_warn("closing connections of the user or address that holds the most, "
             "so that other clients can connect",
             LOG_STR(holder->name.kind == HOLDER_USER ? "user" : "address",
                     quote_escape_text(&arena, bytes_of(holder->name.data,
                                                        holder->name.len))),
             LOG_U64("connections", holder->places),
             LOG_U64("max-connections", shards->config.max_connections),
             LOG_STR("remote-addr", connection_peer(c)),
             LOG_STR("remedy", "restart that client if it leaks connections, "
                               "or else raise the limit on open files"));
    arena_close(&arena);
}
