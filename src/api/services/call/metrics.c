/* Records request latency in histograms. */
#include "services/call.h"

#include "chorad/base/units.h"

/* The values of the `type` label. They match etcd's, because dashboards select
 * by them. */
static const char *const type_names[SERVICE_TYPES] = {
    [SERVICE_RANGE] = "Range",
    [SERVICE_READONLY_TXN] = "ReadonlyTxn",
    [SERVICE_PUT] = "Put",
    [SERVICE_DELETE_RANGE] = "DeleteRange",
    [SERVICE_TXN] = "Txn",
    [SERVICE_COMPACTION] = "Compaction",
    [SERVICE_LEASE_GRANT] = "LeaseGrant",
    [SERVICE_LEASE_REVOKE] = "LeaseRevoke",
    [SERVICE_ALARM] = "Alarm",
    [SERVICE_AUTHENTICATE] = "Authenticate",
    [SERVICE_AUTH_ENABLE] = "AuthEnable",
    [SERVICE_AUTH_DISABLE] = "AuthDisable",
    [SERVICE_AUTH_STATUS] = "AuthStatus",
    [SERVICE_USER_ADD] = "AuthUserAdd",
    [SERVICE_USER_DELETE] = "AuthUserDelete",
    [SERVICE_USER_GET] = "AuthUserGet",
    [SERVICE_USER_LIST] = "AuthUserList",
    [SERVICE_USER_CHANGE_PASSWORD] = "AuthUserChangePassword",
    [SERVICE_USER_GRANT_ROLE] = "AuthUserGrantRole",
    [SERVICE_USER_REVOKE_ROLE] = "AuthUserRevokeRole",
    [SERVICE_ROLE_ADD] = "AuthRoleAdd",
    [SERVICE_ROLE_DELETE] = "AuthRoleDelete",
    [SERVICE_ROLE_GET] = "AuthRoleGet",
    [SERVICE_ROLE_LIST] = "AuthRoleList",
    [SERVICE_ROLE_GRANT_PERMISSION] = "AuthRoleGrantPermission",
    [SERVICE_ROLE_REVOKE_PERMISSION] = "AuthRoleRevokePermission",
};

void call_metrics_open(struct services *services)
{
    services->slow_apply = metric_counter(
        "etcd_server_slow_apply_total",
        "The total number of slow apply requests (likely overloaded from "
        "slow disk).",
        NULL, 0);
}

static const char *success_text(bool success)
{
    return success ? "true" : "false";
}

/* If two threads race to create the histogram, both get the same series. */
void call_observe(const struct rpc_call *call, enum service_type type,
                  bool success, uint64_t took_ns)
{
    struct metric_histogram *_Atomic *slot =
        &services_of(call)->took[type][success];
    struct metric_histogram *h =
        atomic_load_explicit(slot, memory_order_acquire);

    if (h == NULL) {
        struct metric_label labels[] = {{"success", success_text(success)},
                                        {"type", type_names[type]}};

        h = metric_histogram_exp("etcd_server_request_duration_seconds",
                                 "Response latency distribution in seconds "
                                 "for each type.",
                                 (struct metric_steps){0.001, 2, 14}, labels,
                                 2);
        atomic_store_explicit(slot, h, memory_order_release);
    }
    metric_observe(h, (double)took_ns / NS_PER_S);
}

void call_observe_range(const struct rpc_call *call, bool success,
                        uint64_t took_ns)
{
    struct metric_histogram *_Atomic *slot =
        &services_of(call)->range_took[success];
    struct metric_histogram *h =
        atomic_load_explicit(slot, memory_order_acquire);

    if (h == NULL) {
        struct metric_label label = {"success", success_text(success)};

        h = metric_histogram_exp("etcd_server_range_duration_seconds",
                                 "The latency distributions of txn.Range",
                                 (struct metric_steps){0.0001, 2, 20}, &label,
                                 1);
        atomic_store_explicit(slot, h, memory_order_release);
    }
    metric_observe(h, (double)took_ns / NS_PER_S);
}
