/* Stops a joining member whose quota is too small for the cluster's data. It has raised no
 * alarm and published no name by then, so every startup repeats the check until it passes. */
#include "internal.h"

#include "chorad/quota_fit.h"

bool maintenance_admit_joiner(struct maintenance *maintenance)
{
    const struct domain *domain = maintenance->domain;
    const struct peers *peers = maintenance->members->remote.peers;
    struct errmsg msg = {""};
    struct quota_fit fit = {.quota_bytes = domain->quota_bytes};

    if (!domain_is_joining(domain) || peers == NULL)
        return true;
    /* Replaying the log can leave free pages that the others have returned since. */
    fit.store_bytes = store_size(domain->store).in_use;
    fit.from_chorad = peers_runs_chorad(peers, maintenance->engine->leader);
    fit.has_alarm = alarms_active(domain->alarms, ALARM_NOSPACE);
    if (quota_fit_check(&fit, &msg) == 0)
        return true;
    engine_fail(maintenance->engine, "joining the cluster", msg.text);
    return false;
}
