/* Raises alarms about this member, and disarms alarms that no longer apply. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "raft_internal.pb-c.h"
#include <stdlib.h>

#define DISARMING_BIT (1u << ALARM_NONE)
#define ALARMS_CHECKED 64

struct raising {
    struct internal_request own;
    struct maintenance *maintenance;
    unsigned bit;
};

/* Clears the proposal's bit in `alarm_raising` after a failure too, so that a
 * later call can propose the change again. */
static void alarm_raised(struct node_request *request)
{
    struct raising *r =
        container_of(internal_request_done(request), struct raising, own);

    atomic_fetch_and(&r->maintenance->alarm_raising, ~r->bit);
    free(r);
}

/* `bit` stays set in alarm_raising until the request has ended. */
static void propose_alarm(struct maintenance *maintenance,
                          Etcdserverpb__AlarmRequest__AlarmAction action,
                          struct alarm alarm, unsigned bit)
{
    Etcdserverpb__AlarmRequest req = ETCDSERVERPB__ALARM_REQUEST__INIT;
    struct raising *r = mem_zalloc(sizeof(*r));

    req.action = action;
    req.memberid = alarm.member_id;
    req.alarm = (Etcdserverpb__AlarmType)alarm.type;
    r->maintenance = maintenance;
    r->bit = bit;
    engine_propose_awaited(maintenance->engine, &r->own, REQUEST_ALARM,
                           &req.base, alarm_raised);
}

void maintenance_raise_alarm(struct maintenance *maintenance,
                             enum alarm_type type)
{
    unsigned bit = 1u << type;

    CHECK(type == ALARM_CORRUPT);
    if (alarms_active(maintenance->domain->alarms, type) ||
        (atomic_fetch_or(&maintenance->alarm_raising, bit) & bit))
        return;
    log_warn("raising an alarm", LOG_STR("alarm", "CORRUPT"),
             LOG_HEX("member-id", maintenance->domain->member_id),
             LOG_STR("remedy",
                     "this member's store is damaged and the cluster "
                     "refuses writes; if other members have the data, remove "
                     "this one with `etcdctl member remove`, empty its data "
                     "directory and add it again; otherwise restore a backup"));
    propose_alarm(
        maintenance, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE,
        (struct alarm){maintenance->domain->member_id, (int32_t)type}, bit);
}

void maintenance_disarm(struct maintenance *maintenance, struct alarm alarm,
                        const char *message)
{
    if (!engine_has_leader(maintenance->engine) ||
        (atomic_fetch_or(&maintenance->alarm_raising, DISARMING_BIT) &
         DISARMING_BIT))
        return;
    log_info(message, LOG_HEX("member-id", alarm.member_id));
    propose_alarm(maintenance,
                  ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE, alarm,
                  DISARMING_BIT);
}

/* Disarms with an ordinary Alarm request rather than as a side effect of the
 * removal, so that etcd members and older releases disarm the alarm too. */
void maintenance_disarm_removed(struct maintenance *maintenance)
{
    const struct domain *domain = maintenance->domain;
    struct alarm alarms[ALARMS_CHECKED];
    size_t n;

    if (!engine_is_leader(maintenance->engine))
        return;
    n = alarms_list(domain->alarms, ALARM_NONE, alarms, ALARMS_CHECKED);
    for (size_t i = 0; i < n && i < ALARMS_CHECKED; i++)
        if (cluster_is_removed(domain->cluster, alarms[i].member_id))
            maintenance_disarm(maintenance, alarms[i],
                               "disarming the alarm of a removed member");
}
