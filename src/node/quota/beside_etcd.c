/* Warns of a quota that is large enough only while a voter runs etcd, during which
 * nospace_policy.c lets the store exceed it. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"
#include "chorad/quota_fit.h"

#define BESIDE_ETCD_WARN_NS (60 * NS_PER_S)

bool quota_is_beside_etcd(const struct quota *quota)
{
    const struct peers *peers = quota->remote->peers;
    const struct raft_ids *voters = engine_voters(quota->engine);

    for (size_t i = 0; peers != NULL && i < voters->count; i++)
        if (peers_runs_etcd(peers, voters->ids[i]))
            return true;
    return false;
}

void quota_warn_beside_etcd(struct quota *quota, uint64_t now_ns)
{
    const struct domain *domain = quota->domain;
    struct quota_fit fit = {.quota_bytes = domain->quota_bytes};

    if (!quota_is_beside_etcd(quota))
        return;
    fit.store_bytes = store_size(domain->store).total;
    if (!quota_fit_holds(&fit) && log_rate_is_due(&quota->beside_etcd_warn_ns,
                                                  now_ns, BESIDE_ETCD_WARN_NS))
        log_warn(
            "this member's database is near or above its quota, which "
            "can stop writes as soon as no voter runs etcd",
            LOG_U64("size-bytes", fit.store_bytes),
            LOG_U64("quota-bytes", fit.quota_bytes),
            LOG_U64("needed-quota-bytes", quota_fit_needed(fit.store_bytes)),
            LOG_STR("remedy", "restart this member with that "
                              "--quota-backend-bytes before the last "
                              "etcd member leaves"));
}
