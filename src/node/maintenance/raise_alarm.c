/* Alarms that this member raises about itself. */
#include "internal.h"

#include "chorad/base/log.h"
#include "raft_internal.pb-c.h"
#include <stdlib.h>

struct raising {
    struct internal_request own;
    struct upkeep *upkeep;
    unsigned bit;
};

/* Failed or not: if it is still needed, the next request asks for it again. */
static void alarm_raised(struct node_request *request)
{
    struct raising *r =
        container_of(internal_request_done(request), struct raising, own);

    atomic_fetch_and(&r->upkeep->alarm_raising, ~r->bit);
    free(r);
}

void upkeep_raise_alarm(struct upkeep *upkeep, enum alarm_type type)
{
    Etcdserverpb__AlarmRequest req = ETCDSERVERPB__ALARM_REQUEST__INIT;
    unsigned bit = 1u << type;
    struct raising *r;

    /* Every request that finds the store full asks for it, on every thread:
     * one of them proposes. */
    if (alarms_active(upkeep->domain->alarms, type) ||
        (atomic_fetch_or(&upkeep->alarm_raising, bit) & bit))
        return;
    log_warn("raising an alarm",
             LOG_STR("alarm", type == ALARM_NOSPACE ? "NOSPACE" : "CORRUPT"),
             LOG_HEX("member-id", upkeep->domain->member_id));
    req.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    req.memberid = upkeep->domain->member_id;
    req.alarm = (Etcdserverpb__AlarmType)type;
    r = mem_zalloc(sizeof(*r));
    r->upkeep = upkeep;
    r->bit = bit;
    engine_propose_awaited(upkeep->engine, &r->own, REQUEST_ALARM, &req.base,
                           alarm_raised);
}
