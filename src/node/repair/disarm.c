/* Decides when this member's CORRUPT alarm is disarmed after a repair. The alarm exists if
 * the damage was found while no source was available; it refers to the replaced store. */
#include "internal.h"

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

bool repairs_is_suspected(const struct repairs *repairs)
{
    return repairs->state == REPAIR_SOUND && !repairs->disarms &&
           atomic_load(&repairs->possible) &&
           repair_is_alarmed(repairs->domain, repairs->domain->member_id);
}

bool repairs_alarm_is_stale(struct repairs *repairs)
{
    repairs->disarms =
        repairs->disarms && repairs->state == REPAIR_SOUND &&
        repair_is_alarmed(repairs->domain, repairs->domain->member_id);
    return repairs->disarms;
}
