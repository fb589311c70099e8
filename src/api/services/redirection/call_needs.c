/* Lists the calls that work without a quorum, and those that can be redirected. */
#include "call_needs.h"

#include "services/admin.h"
#include "services/kv.h"
#include "services/watch.h"

#include "chorad/codec.h"

#include <string.h>

static bool is_method(const struct rpc_call *call, const char *name)
{
    return strcmp(call->method->name, name) == 0;
}

static bool lists_members_linearizably(struct rpc_call *call)
{
    const Etcdserverpb__MemberListRequest *req = (const void *)codec_unpack(
        &etcdserverpb__member_list_request__descriptor, &call->arena,
        call->request);

    return req != NULL && req->linearizable;
}

/* An operator needs these calls to examine a member that does not catch up. */
static bool examines_member(struct rpc_call *call)
{
    if (is_method(call, "MemberList"))
        return !lists_members_linearizably(call);
    return call->service == &service_maintenance &&
           (is_method(call, "Status") || is_method(call, "Hash") ||
            is_method(call, "HashKV") || is_method(call, "Defragment"));
}

static bool reads_local_data(const struct rpc_call *call)
{
    if (call->service == &service_kv)
        return kv_is_serializable_read(call);
    return is_method(call, "Snapshot") || is_method(call, "LeaseLeases") ||
           call->service == &service_audit || call->service == &service_clients;
}

/* Watches and membership changes wait for NODE_SERVING even if there is no
 * quorum. Their permissions are checked only once, and this member's auth data
 * may be stale. If they were accepted, they would take effect when the quorum
 * returns. */
enum node_stage call_required_stage(struct rpc_call *call)
{
    if (node_health(services_of(call)->node).first_read_stage == NODE_SERVING)
        return NODE_SERVING;
    if (examines_member(call))
        return NODE_LAGGING;
    return reads_local_data(call) ? NODE_LEADERLESS : NODE_SERVING;
}

/* Membership changes, and Maintenance calls other than Alarm, get NEED_NOTHING,
 * because the operator needs their real errors and not a redirection. So do
 * server streams: the Go client retries only Snapshot, which needs no
 * quorum. */
enum health_need call_need(struct rpc_call *call)
{
    if (!call_is_from_go_client(call) ||
        call->method->kind == RPC_SERVER_STREAM || reads_local_data(call))
        return NEED_NOTHING;
    if (call->service == &service_cluster)
        return is_method(call, "MemberList") && lists_members_linearizably(call)
                   ? NEED_BARRIER
                   : NEED_NOTHING;
    if (call->service == &service_maintenance)
        return is_method(call, "Alarm") ? NEED_COMMIT : NEED_NOTHING;
    if (call->service == &service_watch)
        return NEED_EVENTS;
    if (is_method(call, "LeaseKeepAlive") || is_method(call, "LeaseTimeToLive"))
        return NEED_LEADER;
    if (call->service == &service_kv ? kv_is_read(call)
                                     : is_method(call, "Leader"))
        return NEED_BARRIER;
    return NEED_COMMIT;
}

bool call_is_local_read_of_go_client(const struct rpc_call *call)
{
    return call_is_from_go_client(call) && call->method->kind == RPC_UNARY &&
           (reads_local_data(call) || is_method(call, "MemberList"));
}

/* The list has the unary calls that can be redirected and that retry.go of
 * etcd's client marks as repeatable. Watch and LeaseKeepAlive streams need no
 * long hold (hold_time.h), because the client reopens them any number of times.
 *
 * Authenticate is not repeatable, so on etcd it fails after one timeout without
 * a quorum. With a deadline it still gets the long hold, so that creating a client
 * outlasts a short outage. Without a deadline, it is taken to be part of opening a
 * stream.
 *
 * Without a leader, etcd fails a proposal with DEADLINE_EXCEEDED, after which
 * the client repeats even a write. A read-only Txn is not a proposal, so it
 * fails after one timeout. */
bool call_is_repeated(const struct rpc_call *call)
{
    static const char *const repeated[] = {
        "Range", "LeaseGrant", "LeaseRevoke", "LeaseTimeToLive", "MemberList",
        "Alarm", "UserGet",    "UserList",    "RoleGet",         "RoleList",
    };

    for (size_t i = 0; i < sizeof(repeated) / sizeof(repeated[0]); i++)
        if (is_method(call, repeated[i]))
            return true;
    if (is_method(call, "Authenticate"))
        return call->deadline_ns != UINT64_MAX;
    return call->method->kind == RPC_UNARY &&
           !node_has_leader(services_of(call)->node) && !kv_is_read(call);
}
