/* Lists, adds and deletes roles, adds and deletes users, and queries and enables
 * authentication. */
#include "internal.h"

#include "rpc_auth.pb-c.h"

int admin_list_roles(struct admin *admin, struct admin_names *out,
                     struct errmsg *msg)
{
    const Etcdserverpb__AuthRoleListRequest request =
        ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthRoleListResponse *list;
    ProtobufCMessage *response;
    int err = admin_call(admin, "Auth/RoleList", &request.base,
                         &etcdserverpb__auth_role_list_response__descriptor,
                         &response, msg);

    if (err < 0)
        return err;
    list = (const Etcdserverpb__AuthRoleListResponse *)response;
    *out = (struct admin_names){list->roles, list->n_roles};
    return 0;
}

int admin_delete_role(struct admin *admin, const char *name, struct errmsg *msg)
{
    Etcdserverpb__AuthRoleDeleteRequest request =
        ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;

    request.role = (char *)(uintptr_t)name;
    return admin_change(admin, "Auth/RoleDelete", &request.base,
                        ERR_ROLE_NOT_FOUND, msg);
}

int admin_add_role(struct admin *admin, const char *name, struct errmsg *msg)
{
    Etcdserverpb__AuthRoleAddRequest request =
        ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;

    request.name = (char *)(uintptr_t)name;
    return admin_change(admin, "Auth/RoleAdd", &request.base, ERR_ROLE_EXISTS,
                        msg);
}

int admin_add_administrator(struct admin *admin, const char *name,
                            const char *password, bool resets_password,
                            struct errmsg *msg)
{
    int err = admin_add_user(admin, name, password, msg);

    if (err == ERR_USER_EXISTS)
        err = resets_password ? admin_set_password(admin, name, password, msg)
                              : 0;
    return err < 0 ? err : admin_grant_role(admin, name, "root", msg);
}

int admin_delete_user(struct admin *admin, char *name, struct errmsg *msg)
{
    Etcdserverpb__AuthUserDeleteRequest request =
        ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;

    request.name = name;
    return admin_change(admin, "Auth/UserDelete", &request.base,
                        ERR_USER_NOT_FOUND, msg);
}

int admin_auth_status(struct admin *admin, bool *is_enabled, struct errmsg *msg)
{
    const Etcdserverpb__AuthStatusRequest request =
        ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    ProtobufCMessage *response;
    int err = admin_call(admin, "Auth/AuthStatus", &request.base,
                         &etcdserverpb__auth_status_response__descriptor,
                         &response, msg);

    *is_enabled = err == 0 &&
                  ((const Etcdserverpb__AuthStatusResponse *)response)->enabled;
    return err;
}

int admin_enable_auth(struct admin *admin, const char *password,
                      bool resets_password, struct errmsg *msg)
{
    const Etcdserverpb__AuthEnableRequest request =
        ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    int err = admin_add_role(admin, "root", msg);

    if (err == 0)
        err = admin_add_administrator(admin, "root", password, resets_password,
                                      msg);
    return err < 0
               ? err
               : admin_change(admin, "Auth/AuthEnable", &request.base, 0, msg);
}
