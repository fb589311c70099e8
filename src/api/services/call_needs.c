/* Lists the calls that work without a quorum, and those that can be redirected. */
#include "call_needs.h"

#include "services/admin.h"
#include "services/kv.h"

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
    return is_method(call, "Snapshot") || is_method(call, "LeaseLeases");
}

/* Watches and membership changes wait even without a quorum. Their permissions
 * are checked only once, and they would take effect when the quorum returns. */
enum node_stage call_required_stage(struct rpc_call *call)
{
    if (!node_has_caught_up(services_of(call)->node))
        return NODE_SERVING;
    if (examines_member(call))
        return NODE_LAGGING;
    return reads_local_data(call) ? NODE_LEADERLESS : NODE_SERVING;
}

/* This excludes calls that work without a quorum, Maintenance calls other than
 * Alarm, and membership changes, whose errors guide the operator. It also
 * excludes server streams: the client retries none of them except Snapshot,
 * which needs no quorum. */
bool call_is_redirectable(struct rpc_call *call)
{
    if (!call_is_from_go_client(call) ||
        call->method->kind == RPC_SERVER_STREAM)
        return false;
    if (call->service == &service_cluster)
        return is_method(call, "MemberList") &&
               lists_members_linearizably(call);
    if (call->service == &service_maintenance)
        return is_method(call, "Alarm");
    return !reads_local_data(call);
}
