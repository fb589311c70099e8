/* Reads and changes an application's user and role. */
#include "internal.h"

#include "chorad/base/key_prefix.h"
#include "chorad/codec.h"

#include <string.h>

static char *request_text(const char *text)
{
    return (char *)(uintptr_t)text;
}

int admin_list_users(struct admin *admin, struct admin_names *out,
                     struct errmsg *msg)
{
    const Etcdserverpb__AuthUserListRequest request =
        ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthUserListResponse *list;
    ProtobufCMessage *response;
    int err = admin_call(admin, "Auth/UserList", &request.base,
                         &etcdserverpb__auth_user_list_response__descriptor,
                         &response, msg);

    *out = (struct admin_names){0};
    if (err < 0)
        return err;
    list = (const Etcdserverpb__AuthUserListResponse *)response;
    *out = (struct admin_names){list->users, list->n_users};
    return 0;
}

int admin_user_roles(struct admin *admin, const char *user,
                     struct admin_names *out, struct errmsg *msg)
{
    Etcdserverpb__AuthUserGetRequest request =
        ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    const Etcdserverpb__AuthUserGetResponse *found;
    ProtobufCMessage *response;
    int err;

    *out = (struct admin_names){0};
    request.name = request_text(user);
    err = admin_call(admin, "Auth/UserGet", &request.base,
                     &etcdserverpb__auth_user_get_response__descriptor,
                     &response, msg);
    if (err < 0)
        return err;
    found = (const Etcdserverpb__AuthUserGetResponse *)response;
    *out = (struct admin_names){found->roles, found->n_roles};
    return 0;
}

bool admin_names_have(const struct admin_names *names, const char *name)
{
    for (size_t i = 0; i < names->count; i++)
        if (strcmp(names->items[i], name) == 0)
            return true;
    return false;
}

static int read_role_permissions(struct admin *admin, const char *role,
                                 const Etcdserverpb__AuthRoleGetResponse **out,
                                 struct errmsg *msg)
{
    Etcdserverpb__AuthRoleGetRequest request =
        ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    ProtobufCMessage *response = NULL;
    int err;

    request.role = request_text(role);
    err = admin_call(admin, "Auth/RoleGet", &request.base,
                     &etcdserverpb__auth_role_get_response__descriptor,
                     &response, msg);
    *out = (const Etcdserverpb__AuthRoleGetResponse *)response;
    return err;
}

int admin_add_user(struct admin *admin, const char *name, const char *password,
                   struct errmsg *msg)
{
    Etcdserverpb__AuthUserAddRequest request =
        ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;

    options.no_password = password[0] == '\0';
    request.options = &options;
    request.name = request_text(name);
    request.password = request_text(password);
    return admin_change(admin, "Auth/UserAdd", &request.base, 0, msg);
}

int admin_set_password(struct admin *admin, const char *name,
                       const char *password, struct errmsg *msg)
{
    Etcdserverpb__AuthUserChangePasswordRequest request =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;

    request.name = request_text(name);
    request.password = request_text(password);
    return admin_change(admin, "Auth/UserChangePassword", &request.base, 0,
                        msg);
}

int admin_check_password(struct admin *admin, const char *name,
                         const char *password, struct errmsg *msg)
{
    Etcdserverpb__AuthenticateRequest request =
        ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;

    request.name = request_text(name);
    request.password = request_text(password);
    return admin_call(admin, "Auth/Authenticate", &request.base, NULL, NULL,
                      msg);
}

int admin_grant_role(struct admin *admin, const char *user, const char *role,
                     struct errmsg *msg)
{
    Etcdserverpb__AuthUserGrantRoleRequest request =
        ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;

    request.user = request_text(user);
    request.role = request_text(role);
    return admin_change(admin, "Auth/UserGrantRole", &request.base, 0, msg);
}

bool admin_is_prefix(const Authpb__Permission *permission)
{
    struct buf end = {0};
    bool is_prefix;

    key_prefix_end(&end, codec_bytes(permission->key));
    is_prefix = bytes_cmp(bytes_of(end.data, end.len),
                          codec_bytes(permission->range_end)) == 0;
    buf_close(&end);
    return is_prefix;
}

/* An identical grant is left out, because every grant outdates all JWTs. */
int admin_grant_prefix(struct admin *admin, const char *role,
                       struct bytes prefix, bool may_write, struct errmsg *msg)
{
    Etcdserverpb__AuthRoleGrantPermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    struct buf end = {0};
    const Etcdserverpb__AuthRoleGetResponse *old;
    int err = read_role_permissions(admin, role, &old, msg);

    if (err < 0)
        return err;
    permission.permtype = may_write ? AUTHPB__PERMISSION__TYPE__READWRITE
                                    : AUTHPB__PERMISSION__TYPE__READ;
    for (size_t i = 0; i < old->n_perm; i++)
        if (old->perm[i]->permtype == permission.permtype &&
            bytes_cmp(codec_bytes(old->perm[i]->key), prefix) == 0 &&
            admin_is_prefix(old->perm[i]))
            return 0;
    permission.key =
        (ProtobufCBinaryData){prefix.len, (uint8_t *)(uintptr_t)prefix.data};
    key_prefix_end(&end, prefix);
    permission.range_end = (ProtobufCBinaryData){end.len, end.data};
    request.name = request_text(role);
    request.perm = &permission;
    err =
        admin_change(admin, "Auth/RoleGrantPermission", &request.base, 0, msg);
    buf_close(&end);
    return err;
}
