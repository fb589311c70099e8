/* Lists the gateway's paths, sorted by their text. */
#include "paths.h"

#include "election.pb-c.h"
#include "lock.pb-c.h"
#include "rpc.pb-c.h"

#include <stdlib.h>
#include <string.h>

#define KV(method) "/etcdserverpb.KV/" method, &etcdserverpb__kv__descriptor
#define WATCH(method)                                                          \
    "/etcdserverpb.Watch/" method, &etcdserverpb__watch__descriptor
#define LEASE(method)                                                          \
    "/etcdserverpb.Lease/" method, &etcdserverpb__lease__descriptor
#define CLUSTER(method)                                                        \
    "/etcdserverpb.Cluster/" method, &etcdserverpb__cluster__descriptor
#define MAINTENANCE(method)                                                    \
    "/etcdserverpb.Maintenance/" method, &etcdserverpb__maintenance__descriptor
#define AUTH(method)                                                           \
    "/etcdserverpb.Auth/" method, &etcdserverpb__auth__descriptor
#define LOCK(method) "/v3lockpb.Lock/" method, &v3lockpb__lock__descriptor
#define ELECTION(method)                                                       \
    "/v3electionpb.Election/" method, &v3electionpb__election__descriptor

const struct gateway_path gateway_paths[] = {
    {"/v3/auth/authenticate", AUTH("Authenticate"), PATH_UNARY},
    {"/v3/auth/disable", AUTH("AuthDisable"), PATH_UNARY},
    {"/v3/auth/enable", AUTH("AuthEnable"), PATH_UNARY},
    {"/v3/auth/role/add", AUTH("RoleAdd"), PATH_UNARY},
    {"/v3/auth/role/delete", AUTH("RoleDelete"), PATH_UNARY},
    {"/v3/auth/role/get", AUTH("RoleGet"), PATH_UNARY},
    {"/v3/auth/role/grant", AUTH("RoleGrantPermission"), PATH_UNARY},
    {"/v3/auth/role/list", AUTH("RoleList"), PATH_UNARY},
    {"/v3/auth/role/revoke", AUTH("RoleRevokePermission"), PATH_UNARY},
    {"/v3/auth/status", AUTH("AuthStatus"), PATH_UNARY},
    {"/v3/auth/user/add", AUTH("UserAdd"), PATH_UNARY},
    {"/v3/auth/user/changepw", AUTH("UserChangePassword"), PATH_UNARY},
    {"/v3/auth/user/delete", AUTH("UserDelete"), PATH_UNARY},
    {"/v3/auth/user/get", AUTH("UserGet"), PATH_UNARY},
    {"/v3/auth/user/grant", AUTH("UserGrantRole"), PATH_UNARY},
    {"/v3/auth/user/list", AUTH("UserList"), PATH_UNARY},
    {"/v3/auth/user/revoke", AUTH("UserRevokeRole"), PATH_UNARY},
    {"/v3/cluster/member/add", CLUSTER("MemberAdd"), PATH_UNARY},
    {"/v3/cluster/member/list", CLUSTER("MemberList"), PATH_UNARY},
    {"/v3/cluster/member/promote", CLUSTER("MemberPromote"), PATH_UNARY},
    {"/v3/cluster/member/remove", CLUSTER("MemberRemove"), PATH_UNARY},
    {"/v3/cluster/member/update", CLUSTER("MemberUpdate"), PATH_UNARY},
    {"/v3/election/campaign", ELECTION("Campaign"), PATH_UNARY},
    {"/v3/election/leader", ELECTION("Leader"), PATH_UNARY},
    {"/v3/election/observe", ELECTION("Observe"), PATH_SERVER_STREAM},
    {"/v3/election/proclaim", ELECTION("Proclaim"), PATH_UNARY},
    {"/v3/election/resign", ELECTION("Resign"), PATH_UNARY},
    {"/v3/kv/compaction", KV("Compact"), PATH_UNARY},
    {"/v3/kv/deleterange", KV("DeleteRange"), PATH_UNARY},
    {"/v3/kv/lease/leases", LEASE("LeaseLeases"), PATH_UNARY},
    {"/v3/kv/lease/revoke", LEASE("LeaseRevoke"), PATH_UNARY},
    {"/v3/kv/lease/timetolive", LEASE("LeaseTimeToLive"), PATH_UNARY},
    {"/v3/kv/put", KV("Put"), PATH_UNARY},
    {"/v3/kv/range", KV("Range"), PATH_UNARY},
    {"/v3/kv/txn", KV("Txn"), PATH_UNARY},
    {"/v3/lease/grant", LEASE("LeaseGrant"), PATH_UNARY},
    {"/v3/lease/keepalive", LEASE("LeaseKeepAlive"), PATH_BIDI},
    {"/v3/lease/leases", LEASE("LeaseLeases"), PATH_UNARY},
    {"/v3/lease/revoke", LEASE("LeaseRevoke"), PATH_UNARY},
    {"/v3/lease/timetolive", LEASE("LeaseTimeToLive"), PATH_UNARY},
    {"/v3/lock/lock", LOCK("Lock"), PATH_UNARY},
    {"/v3/lock/unlock", LOCK("Unlock"), PATH_UNARY},
    {"/v3/maintenance/alarm", MAINTENANCE("Alarm"), PATH_UNARY},
    {"/v3/maintenance/defragment", MAINTENANCE("Defragment"), PATH_UNARY},
    {"/v3/maintenance/downgrade", MAINTENANCE("Downgrade"), PATH_UNARY},
    {"/v3/maintenance/hash", MAINTENANCE("Hash"), PATH_UNARY},
    {"/v3/maintenance/hashkv", MAINTENANCE("HashKV"), PATH_UNARY},
    {"/v3/maintenance/snapshot", MAINTENANCE("Snapshot"), PATH_SERVER_STREAM},
    {"/v3/maintenance/status", MAINTENANCE("Status"), PATH_UNARY},
    {"/v3/maintenance/transfer-leadership", MAINTENANCE("MoveLeader"),
     PATH_UNARY},
    {"/v3/watch", WATCH("Watch"), PATH_BIDI},
};
const size_t gateway_paths_n = sizeof(gateway_paths) / sizeof(gateway_paths[0]);

static int compare_path(const void *text, const void *path)
{
    return strcmp(text, ((const struct gateway_path *)path)->text);
}

const struct gateway_path *gateway_path_find(const char *text)
{
    return bsearch(text, gateway_paths, gateway_paths_n,
                   sizeof(gateway_paths[0]), compare_path);
}

const ProtobufCMethodDescriptor *gateway_path_method(
    const struct gateway_path *path)
{
    return protobuf_c_service_descriptor_get_method_by_name(
        path->service, strrchr(path->method, '/') + 1);
}
