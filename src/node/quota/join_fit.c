/* Checks that the cluster's data fits the quota of a joining member. A member counts
 * as joining until it has published its name, which follows the check. Every startup
 * therefore repeats the check until it passes. */
#include "internal.h"

#include "chorad/quota_fit.h"

static bool quorum_needs_self(const struct engine *engine)
{
    const struct raft_ids *voters = engine_voters(engine);

    return raft_ids_has(voters, engine_member_id(engine)) &&
           engine_connected_since(engine, UINT64_MAX, true) - 1 <=
               voters->count / 2;
}

bool quota_admit_joiner(struct quota *quota)
{
    const struct domain *domain = quota->domain;
    struct errmsg msg = {""};
    struct quota_fit fit = {.quota_bytes = domain->quota_bytes};

    if (!domain_is_joining(domain) || quota->remote->peers == NULL)
        return true;
    /* Only the size in use counts. Replaying the log can leave unused space that
     * the other members have since released by defragmenting. */
    fit.store_bytes = store_size(domain->store).in_use;
    fit.from_chorad = !quota_is_beside_etcd(quota);
    fit.has_alarm = alarms_active(domain->alarms, ALARM_NOSPACE);
    fit.in_quorum = quorum_needs_self(quota->engine);
    if (quota_fit_check(&fit, &msg) == 0)
        return true;
    engine_fail(quota->engine, "joining the cluster", msg.text);
    return false;
}
