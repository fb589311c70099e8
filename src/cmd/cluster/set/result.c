/* Checks what the running member does with its settings: whether it has the given values, and
 * whether it accepts writes. */
#include "internal.h"

#include "rpc_kv.pb-c.h"
#include "rpc_maintenance.pb-c.h"
#include "server/host.h"

#include <stdlib.h>

#define WRITE_CHECK_KEY "chorad-write-check"

bool set_runs_with_flag(const struct set_command *set, const char *metrics,
                        const char *flag)
{
    char *series = mem_printf(HOST_SETTING_METRIC "{flag=\"%s\"}", flag);
    uint32_t digest = survey_metric(metrics, series);

    free(series);
    return digest == host_setting_digest(&set->new.config, flag);
}

/* Every managed member has a name, so only an older release lacks its digest. */
bool set_reports_settings(const char *metrics)
{
    return metrics != NULL &&
           survey_metric(metrics, HOST_SETTING_METRIC "{flag=\"name\"}") != 0;
}

int set_check_in_effect(const struct set_command *set, struct errmsg *msg)
{
    char *metrics = survey_own_metrics(&set->survey, msg);
    int err = metrics != NULL ? 0 : ERR_UNSUPPORTED;

    if (err == 0 && !set_reports_settings(metrics))
        err = err_set(msg, ERR_UNSUPPORTED,
                      "its release does not report its settings");
    for (size_t i = 0; i < set->given.count && err == 0; i++)
        if (!set_runs_with_flag(set, metrics, set->given.items[i].name))
            err = err_set(msg, ERR_INVALID,
                          "it runs with another value of %s than %s has. See "
                          "whether \"systemctl cat chorad\" shows another "
                          "source of that setting",
                          set->given.items[i].name, set->site.settings);
    free(metrics);
    return err;
}

/* The write is a transaction whose compare is never true. It passes the limits of requests and
 * transactions, and is committed and applied like any other, but creates no revision. Its
 * operation is a delete, because that is allowed during a NOSPACE alarm. */
int set_check_write(const struct survey *survey, struct errmsg *msg)
{
    const ProtobufCBinaryData key = {strlen(WRITE_CHECK_KEY),
                                     (uint8_t *)WRITE_CHECK_KEY};
    Etcdserverpb__Compare never = ETCDSERVERPB__COMPARE__INIT;
    Etcdserverpb__DeleteRangeRequest delete =
        ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    struct admin *admin;
    int err = survey_connect_self(survey, &admin, msg);

    never.key = key;
    never.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
    never.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS;
    never.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
    delete.key = key;
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &delete;
    txn.n_compare = 1;
    txn.compare = (Etcdserverpb__Compare *[]){&never};
    txn.n_success = 1;
    txn.success = (Etcdserverpb__RequestOp *[]){&op};
    if (err == 0)
        err = admin_call(admin, "KV/Txn", &txn.base, NULL, NULL, msg);
    admin_close(admin);
    /* No setting of this member causes or ends an alarm at once. */
    if (err == 0 || err == ERR_NO_SPACE || err == ERR_CORRUPT_CLUSTER)
        return 0;
    return err_wrap(msg, err, "it refuses writes");
}

/* A larger quota does not end an alarm. */
bool set_has_alarm(const struct survey *survey)
{
    const Etcdserverpb__AlarmRequest request =
        ETCDSERVERPB__ALARM_REQUEST__INIT;
    ProtobufCMessage *response;

    return survey->count > 0 &&
           admin_call(survey->admin, "Maintenance/Alarm", &request.base,
                      &etcdserverpb__alarm_response__descriptor, &response,
                      NULL) == 0 &&
           ((const Etcdserverpb__AlarmResponse *)response)->n_alarms > 0;
}
