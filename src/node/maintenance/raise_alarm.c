/* Alarms that this member raises about itself. */
#include "internal.h"

#include "chorad/base/log.h"
#include "raft_internal.pb-c.h"
#include <stdlib.h>

struct raising {
    struct internal_request own;
    struct maintenance *maintenance;
    unsigned bit;
};

/* Failed or not: if it is still needed, the next request asks for it again. */
static void alarm_raised(struct node_request *request)
{
    struct raising *r =
        container_of(internal_request_done(request), struct raising, own);

    atomic_fetch_and(&r->maintenance->alarm_raising, ~r->bit);
    free(r);
}

void maintenance_raise_alarm(struct maintenance *maintenance,
                             enum alarm_type type)
{
    Etcdserverpb__AlarmRequest req = ETCDSERVERPB__ALARM_REQUEST__INIT;
    unsigned bit = 1u << type;
    struct raising *r;

    /* Every request that finds the store full asks for it, on every thread:
     * one of them proposes. */
    if (alarms_active(maintenance->domain->alarms, type) ||
        (atomic_fetch_or(&maintenance->alarm_raising, bit) & bit))
        return;
    log_warn("raising an alarm",
             LOG_STR("alarm", type == ALARM_NOSPACE ? "NOSPACE" : "CORRUPT"),
             LOG_HEX("member-id", maintenance->domain->member_id));
    req.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    req.memberid = maintenance->domain->member_id;
    req.alarm = (Etcdserverpb__AlarmType)type;
    r = mem_zalloc(sizeof(*r));
    r->maintenance = maintenance;
    r->bit = bit;
    engine_propose_awaited(maintenance->engine, &r->own, REQUEST_ALARM,
                           &req.base, alarm_raised);
}
