/* Derives the domain's settings from the member's settings, and measures the
 * store for the write limits. */
#include "node/domain.h"

#include "chorad/base/defaults.h"

/* The store's initial memory map is this multiple of the quota. It takes
 * address space, not memory. Free pages can make the file larger than the
 * quota. */
#define MAP_QUOTAS 4
#define MAP_MAX_BYTES ((uint64_t)1 << 40)
/* A defragmentation reserves up to this much disk space for the WAL's growth
 * while flushes are suspended: the unflushed writes and the next segment. */
#define LOG_GROWTH ((uint64_t)320 << 20)
/* While another process copies the store's file, flushes wait until this many
 * bytes are queued, or this fraction of the memory if that is less. Queued
 * writes take three times their size in memory, and a backlog above
 * `full_rate_bytes` would lower the write rate. */
#define COPY_HOLD_BYTES ((uint64_t)16 << 20)
#define COPY_HOLD_MEMORY_SHARE 32

/* Returns 0 if there is no quota. */
static uint64_t effective_quota(const struct node_config *config)
{
    if (config->quota_bytes == 0)
        return DEFAULT_QUOTA_BYTES;
    return config->quota_bytes < 0 ? 0 : (uint64_t)config->quota_bytes;
}

struct store_config domain_store_settings(const struct node_config *config)
{
    uint64_t quota = effective_quota(config);
    uint64_t hold = config->memory_bytes / COPY_HOLD_MEMORY_SHARE;

    return (struct store_config){
        .map_bytes = quota == 0 || quota > MAP_MAX_BYTES / MAP_QUOTAS
                         ? MAP_MAX_BYTES
                         : quota * MAP_QUOTAS,
        .flush_interval_ns = (uint64_t)config->flags.flush_interval_ns,
        .flush_ops = config->flush_ops,
        .no_sync = config->flags.unsafe_no_fsync,
        .keep_free = LOG_GROWTH,
        /* The page cache can hold about three quarters of the memory. The key
         * index and the buffers need the rest. */
        .cache_bytes = config->memory_bytes / 4 * 3,
        .copy_hold_bytes = hold < COPY_HOLD_BYTES ? hold : COPY_HOLD_BYTES,
    };
}

/* Returns the minimum lease TTL: 1.5 election timeouts, rounded up to seconds
 * (source: etcd). A shorter lease could expire while there is no leader to
 * renew it. */
static int64_t min_ttl_s(const struct node_config *config)
{
    return (int64_t)((config->flags.election_ms * 3 / 2 + 999) / 1000);
}

void domain_init(struct domain *domain, const struct node_config *config,
                 const struct domain_hooks *hooks, void *arg)
{
    struct domain_config settings = {
        .store = domain_store_settings(config),
        .mvcc = {.compact_batch = config->compact_batch,
                 .compact_pause_ns = (uint64_t)config->flags.compact_pause_ns,
                 .checkpoint_ns = config->checkpoint_ns,
                 .ends_process = config->ends_process},
        .defrag_threshold_mib = config->flags.defrag_threshold_mib,
        .min_ttl_s = min_ttl_s(config),
        .lease_checkpoint = config->lease_checkpoint,
        .slow_apply_ns = (uint64_t)config->flags.warn_apply_ns,
        .lease_checkpoint_persist = config->lease_checkpoint_persist,
        .bcrypt_cost = config->bcrypt_cost,
    };

    write_limits_check(write_limits());
    *domain = (struct domain){
        .config = settings,
        .hooks = hooks,
        .arg = arg,
        .tokens = config->auth_tokens,
        .quota_bytes = effective_quota(config),
        .feed = feed_new(),
    };
}

uint64_t domain_unflushed_bytes(const struct domain *domain)
{
    const struct write_limits *limits = write_limits();
    uint64_t pending = store_pending_bytes(domain->store);
    uint64_t extra =
        store_is_defragmenting(domain->store)
            ? limits->defrag_hold_bytes - limits->hold_proposals_bytes
            : 0;

    return pending > extra ? pending - extra : 0;
}

bool domain_is_joining(const struct domain *domain)
{
    const struct cluster_member *self =
        cluster_find(domain->cluster, domain->member_id);

    return self == NULL ||
           ((self->name == NULL || self->name[0] == '\0') &&
            (self->client_urls == NULL || self->client_urls[0] == NULL));
}
