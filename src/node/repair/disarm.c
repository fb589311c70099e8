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

bool damage_is_suspected(const struct damage *damage)
{
    return !damage_is_found(damage) && !damage->disarms &&
           atomic_load(&damage->possible) &&
           repair_is_alarmed(damage->domain, damage->domain->member_id);
}

bool damage_alarm_is_stale(struct damage *damage)
{
    struct errmsg msg = {""};

    if (!damage->disarms ||
        (!damage_is_found(damage) &&
         repair_is_alarmed(damage->domain, damage->domain->member_id)))
        return damage->disarms;
    damage->disarms = false;
    if (repair_forget_done(damage->config, &msg) < 0)
        log_warn("failed to remove the record of the repair",
                 LOG_STR("error", msg.text));
    return false;
}
