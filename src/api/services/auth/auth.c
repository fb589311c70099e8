/* Lists the methods of the Auth service, and proposes its changes. */
#include "internal.h"
#include "password_job.h"

bool auth_request_read(struct rpc_call *call, uint32_t kind,
                       struct request_auth *req)
{
    int err = request_read_auth(kind, call->request, req);

    if (err == ERR_INVALID)
        call_fail_utf8(call);
    else if (err < 0)
        call_fail_malformed(call);
    return err == 0;
}

/* Checks the request and proposes it. */
static void pass_on(struct rpc_call *call, enum service_type type,
                    enum request_kind kind)
{
    struct request_auth req;

    if (!auth_request_read(call, kind, &req))
        return;
    /* A new role's name becomes a key in the store, whose length is limited. A
     * lookup of a longer name needs no check, because it finds nothing. */
    if (kind == REQUEST_ROLE_ADD && req.name.len > AUTH_NAME_MAX)
        rpc_fail(call, ERR_NAME_TOO_LONG);
    else
        call_propose(call, type, kind, call->request);
}

#define PASS_ON(function, type, kind)                                          \
    static void function(struct rpc_call *call)                                \
    {                                                                          \
        pass_on(call, (type), (kind));                                         \
    }

PASS_ON(open_enable, SERVICE_AUTH_ENABLE, REQUEST_AUTH_ENABLE)
PASS_ON(open_disable, SERVICE_AUTH_DISABLE, REQUEST_AUTH_DISABLE)
PASS_ON(open_user_delete, SERVICE_USER_DELETE, REQUEST_USER_DELETE)
PASS_ON(open_user_grant, SERVICE_USER_GRANT_ROLE, REQUEST_USER_GRANT_ROLE)
PASS_ON(open_user_revoke, SERVICE_USER_REVOKE_ROLE, REQUEST_USER_REVOKE_ROLE)
PASS_ON(open_role_add, SERVICE_ROLE_ADD, REQUEST_ROLE_ADD)
PASS_ON(open_role_delete, SERVICE_ROLE_DELETE, REQUEST_ROLE_DELETE)
PASS_ON(open_role_grant, SERVICE_ROLE_GRANT_PERMISSION,
        REQUEST_ROLE_GRANT_PERMISSION)
PASS_ON(open_role_revoke, SERVICE_ROLE_REVOKE_PERMISSION,
        REQUEST_ROLE_REVOKE_PERMISSION)

#define QUERY(function, type, kind)                                            \
    static void function(struct rpc_call *call)                                \
    {                                                                          \
        auth_query_start(call, (type), (kind));                                \
    }

QUERY(open_status, SERVICE_AUTH_STATUS, REQUEST_AUTH_STATUS)
QUERY(open_user_get, SERVICE_USER_GET, REQUEST_USER_GET)
QUERY(open_user_list, SERVICE_USER_LIST, REQUEST_USER_LIST)
QUERY(open_role_get, SERVICE_ROLE_GET, REQUEST_ROLE_GET)
QUERY(open_role_list, SERVICE_ROLE_LIST, REQUEST_ROLE_LIST)

static const struct rpc_method methods[] = {
    {.name = "AuthEnable", .kind = RPC_UNARY, .open = open_enable},
    {.name = "AuthDisable", .kind = RPC_UNARY, .open = open_disable},
    {.name = "AuthStatus", .kind = RPC_UNARY, .open = open_status},
    {.name = "Authenticate",
     .kind = RPC_UNARY,
     .open = authenticate_open,
     .on_cancel = password_cancel},
    {.name = "UserAdd",
     .kind = RPC_UNARY,
     .open = auth_user_add_open,
     .on_cancel = password_cancel},
    {.name = "UserGet", .kind = RPC_UNARY, .open = open_user_get},
    {.name = "UserList", .kind = RPC_UNARY, .open = open_user_list},
    {.name = "UserDelete", .kind = RPC_UNARY, .open = open_user_delete},
    {.name = "UserChangePassword",
     .kind = RPC_UNARY,
     .open = auth_change_password_open,
     .on_cancel = password_cancel},
    {.name = "UserGrantRole", .kind = RPC_UNARY, .open = open_user_grant},
    {.name = "UserRevokeRole", .kind = RPC_UNARY, .open = open_user_revoke},
    {.name = "RoleAdd", .kind = RPC_UNARY, .open = open_role_add},
    {.name = "RoleGet", .kind = RPC_UNARY, .open = open_role_get},
    {.name = "RoleList", .kind = RPC_UNARY, .open = open_role_list},
    {.name = "RoleDelete", .kind = RPC_UNARY, .open = open_role_delete},
    {.name = "RoleGrantPermission", .kind = RPC_UNARY, .open = open_role_grant},
    {.name = "RoleRevokePermission",
     .kind = RPC_UNARY,
     .open = open_role_revoke},
};

const struct rpc_service service_auth = {
    .name = "etcdserverpb.Auth",
    .methods = methods,
    .n = sizeof(methods) / sizeof(methods[0]),
    .preset_metrics = true,
};
