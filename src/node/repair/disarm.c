/* Disarms this member's CORRUPT alarm after a repair. The alarm exists if the damage was
 * found while no source was available; it refers to the store that has been replaced. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "raft_internal.pb-c.h"

#define ALARMS_CHECKED 64

bool repair_is_alarmed(const struct domain *domain, uint64_t member_id)
{
    struct alarm alarms[ALARMS_CHECKED];
    size_t n =
        alarms_list(domain->alarms, ALARM_CORRUPT, alarms, ALARMS_CHECKED);

    for (size_t i = 0; i < n && i < ALARMS_CHECKED; i++)
        if (alarms[i].member_id == member_id)
            return true;
    return false;
}

void repairs_disarm(struct repairs *repairs, uint64_t now_ns)
{
    Etcdserverpb__AlarmRequest req = ETCDSERVERPB__ALARM_REQUEST__INIT;

    if (!repairs->disarms || now_ns < repairs->disarm_ns)
        return;
    repairs->disarms =
        repairs->state == REPAIR_SOUND &&
        repair_is_alarmed(repairs->domain, repairs->domain->member_id);
    if (!repairs->disarms)
        return;
    log_info("disarming this member's CORRUPT alarm after the repair");
    repairs->disarm_ns = now_ns + NS_PER_S;
    req.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    req.memberid = repairs->domain->member_id;
    req.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    engine_propose_internal(repairs->engine, REQUEST_ALARM, &req.base, 0);
}
