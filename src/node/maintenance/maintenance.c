/* Runs the maintenance tasks that are due. */
#include "internal.h"

#include "chorad/base/units.h"

#include <stdlib.h>

#define TOKENS_EVERY_NS NS_PER_S

void maintenance_open(struct maintenance *maintenance, uint64_t now_ns)
{
    const struct node_config *config = maintenance->config;

    maintenance->mismatches =
        metric_counter("chorad_hash_mismatches_total",
                       "Hash checks in which this member, as leader, found "
                       "that members differ.",
                       NULL, 0);
    maintenance->compactor =
        compactor_new(config->compact_mode, config->compact_retention, now_ns);
}

void maintenance_close(struct maintenance *maintenance)
{
    compactor_free(maintenance->compactor);
    free(maintenance->auto_defrag);
}

/* Removes the simple tokens that have been unused for longer than their TTL. */
static void expire_tokens(struct maintenance *maintenance, uint64_t now_ns)
{
    if (!auth_enabled(maintenance->domain->auth) ||
        now_ns - maintenance->last_tokens_ns < TOKENS_EVERY_NS)
        return;
    maintenance->last_tokens_ns = now_ns;
    auth_expire_tokens(maintenance->domain->auth, now_ns);
}

void maintenance_check(struct maintenance *maintenance, uint64_t now_ns)
{
    if (maintenance->publish_due)
        maintenance_publish(maintenance);
    expire_tokens(maintenance, now_ns);
    maintenance_check_corruption(maintenance, now_ns);
    maintenance_disarm_removed(maintenance);
    quota_tick(maintenance->quota, atomic_load(&maintenance->published),
               now_ns);
    maintenance_auto_compact(maintenance, now_ns);
    maintenance_auto_defrag(maintenance, now_ns);
}
