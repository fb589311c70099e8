/* Decides when this member's CORRUPT alarm is disarmed after a repair. The alarm refers to
 * the replaced store. */
#include "internal.h"

#include "chorad/base/log.h"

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
    return !repairs_has_damage(repairs) && !repairs->disarms &&
           atomic_load(&repairs->possible) &&
           repair_is_alarmed(repairs->domain, repairs->domain->member_id);
}

bool repairs_alarm_is_stale(struct repairs *repairs)
{
    struct errmsg msg = {""};

    if (!repairs->disarms ||
        (!repairs_has_damage(repairs) &&
         repair_is_alarmed(repairs->domain, repairs->domain->member_id)))
        return repairs->disarms;
    repairs->disarms = false;
    if (repair_forget_done(repairs->config, &msg) < 0)
        log_warn("failed to remove the record of the repair",
                 LOG_STR("error", msg.text));
    return false;
}
