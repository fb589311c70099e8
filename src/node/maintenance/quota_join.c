/* Checks that the cluster's data fits this member's quota, when the member
 * joins and while a voter runs etcd. A member counts as joining until it has
 * published its name, which follows the check. Every startup therefore repeats
 * the check until it passes. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"
#include "chorad/quota_fit.h"

#define BESIDE_ETCD_WARN_NS (60 * NS_PER_S)

bool maintenance_is_beside_etcd(const struct maintenance *maintenance)
{
    const struct peers *peers = maintenance->members->remote.peers;
    const struct raft_ids *voters = &maintenance->engine->conf.voters;

    for (size_t i = 0; peers != NULL && i < voters->count; i++)
        if (peers_runs_etcd(peers, voters->ids[i]))
            return true;
    return false;
}

void maintenance_warn_beside_etcd(struct maintenance *maintenance,
                                  uint64_t now_ns)
{
    const struct domain *domain = maintenance->domain;
    struct quota_fit fit = {.quota_bytes = domain->quota_bytes};

    if (!atomic_load(&maintenance->published) ||
        !maintenance_is_beside_etcd(maintenance))
        return;
    fit.store_bytes = store_size(domain->store).total;
    if (!quota_fit_holds(&fit) &&
        log_rate_is_due(&maintenance->beside_etcd_warn_ns, now_ns,
                        BESIDE_ETCD_WARN_NS))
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

static bool quorum_needs_self(const struct maintenance *maintenance)
{
    const struct peers *peers = maintenance->members->remote.peers;
    const struct raft_ids *voters = &maintenance->engine->conf.voters;
    uint64_t self = maintenance->domain->member_id;
    size_t others = 0;

    for (size_t i = 0; i < voters->count; i++)
        others += voters->ids[i] != self &&
                  peers_active_since(peers, voters->ids[i]) != 0;
    return raft_ids_has(voters, self) && others <= voters->count / 2;
}

bool maintenance_admit_joiner(struct maintenance *maintenance)
{
    const struct domain *domain = maintenance->domain;
    struct errmsg msg = {""};
    struct quota_fit fit = {.quota_bytes = domain->quota_bytes};

    if (!domain_is_joining(domain) ||
        maintenance->members->remote.peers == NULL)
        return true;
    /* Only the pages in use count. Replaying the log can leave free pages that
     * the other members have since released by defragmenting. */
    fit.store_bytes = store_size(domain->store).in_use;
    fit.from_chorad = !maintenance_is_beside_etcd(maintenance);
    fit.has_alarm = alarms_active(domain->alarms, ALARM_NOSPACE);
    fit.in_quorum = quorum_needs_self(maintenance);
    if (quota_fit_check(&fit, &msg) == 0)
        return true;
    engine_fail(maintenance->engine, "joining the cluster", msg.text);
    return false;
}
