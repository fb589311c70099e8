/* Enables authentication, and then checks that permissions take effect at every member
 * as soon as their change is acknowledged. A request that fails may still be applied
 * later, so each round uses a new user and role, and ends at its first failure. */
#include "workloads.h"

#include "faults/nemesis.h"

#include <string.h>

/* A user with a role of the same name, which permits one interval of keys. */
struct grant {
    struct login login;
    ProtobufCBinaryData key;
    ProtobufCBinaryData end;
};

static bool has_enabled;

bool auth_client_has_enabled(void)
{
    return has_enabled;
}

/* An earlier attempt may have succeeded without a response. */
static bool manage(struct api_client *root, const char *method, void *request)
{
    return api_client_call(root, method, request) != NULL ||
           root->call->err == ERR_USER_EXISTS ||
           root->call->err == ERR_ROLE_EXISTS;
}

static bool add_grant(struct api_client *root, const struct grant *grant)
{
    char *name = grant->login.user;
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;

    permission.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    permission.key = grant->key;
    permission.range_end = grant->end;
    return manage(root, "Auth/RoleAdd",
                  &(Etcdserverpb__AuthRoleAddRequest){.name = name}) &&
           manage(root, "Auth/RoleGrantPermission",
                  &(Etcdserverpb__AuthRoleGrantPermissionRequest){
                      .name = name, .perm = &permission}) &&
           manage(root, "Auth/UserAdd",
                  &(Etcdserverpb__AuthUserAddRequest){.name = name,
                                                      .password = name}) &&
           manage(root, "Auth/UserGrantRole",
                  &(Etcdserverpb__AuthUserGrantRoleRequest){.user = name,
                                                            .role = name});
}

static bool withdraw_grant(struct api_client *root, const struct grant *grant)
{
    char *name = grant->login.user;

    switch (sim_below(5)) {
    case 0:
        return manage(
            root, "Auth/RoleRevokePermission",
            &(Etcdserverpb__AuthRoleRevokePermissionRequest){
                .role = name, .key = grant->key, .range_end = grant->end});
    case 1:
        return manage(root, "Auth/UserRevokeRole",
                      &(Etcdserverpb__AuthUserRevokeRoleRequest){.name = name,
                                                                 .role = name});
    case 2:
        return manage(root, "Auth/RoleDelete",
                      &(Etcdserverpb__AuthRoleDeleteRequest){.role = name});
    case 3:
        return manage(root, "Auth/UserDelete",
                      &(Etcdserverpb__AuthUserDeleteRequest){.name = name});
    default:
        return manage(root, "Auth/UserChangePassword",
                      &(Etcdserverpb__AuthUserChangePasswordRequest){
                          .name = name, .password = (char *)"changed"});
    }
}

static bool contains(char **names, size_t n, const char *name)
{
    while (n > 0 && strcmp(names[n - 1], name) != 0)
        n--;
    return n > 0;
}

static void check_listed(struct api_client *root, char *name)
{
    const Etcdserverpb__AuthUserListResponse *users = api_client_call(
        root, "Auth/UserList", &(Etcdserverpb__AuthUserListRequest){0});
    const Etcdserverpb__AuthRoleListResponse *roles = api_client_call(
        root, "Auth/RoleList", &(Etcdserverpb__AuthRoleListRequest){0});
    const Etcdserverpb__AuthUserGetResponse *user =
        api_client_call(root, "Auth/UserGet",
                        &(Etcdserverpb__AuthUserGetRequest){.name = name});
    const Etcdserverpb__AuthRoleGetResponse *role =
        api_client_call(root, "Auth/RoleGet",
                        &(Etcdserverpb__AuthRoleGetRequest){.role = name});
    const Etcdserverpb__AuthStatusResponse *status = api_client_call(
        root, "Auth/AuthStatus", &(Etcdserverpb__AuthStatusRequest){0});

    SIM_RULE(
        (users == NULL || contains(users->users, users->n_users, name)) &&
            (roles == NULL || contains(roles->roles, roles->n_roles, name)) &&
            (user == NULL || contains(user->roles, user->n_roles, name)) &&
            (role == NULL || role->n_perm == 1) &&
            (status == NULL || status->enabled),
        "the Auth service does not report the grant to %s", name);
}

/* Reads or writes the key as the grant's user. */
static void check_access(struct api_client *client, struct grant *grant,
                         ProtobufCBinaryData key, bool is_permitted)
{
    client->login = &grant->login;
    if (sim_chance(500))
        (void)api_client_call(client, "KV/Put",
                              &(Etcdserverpb__PutRequest){.key = key});
    else
        (void)api_client_call(client, "KV/Range",
                              &(Etcdserverpb__RangeRequest){.key = key});
    client->login = &login_root;
    SIM_RULE(client->call->err != (is_permitted ? ERR_PERMISSION_DENIED : 0),
             "%s at %u is wrongly %s to %s", client->call->path,
             client->call->server->life->slot,
             is_permitted ? "denied" : "permitted", grant->login.user);
}

static void tenant_step(struct api_client *client)
{
    static unsigned tenants;
    struct grant tenant = {.login.user =
                               (char *)message_text("tenant%u", ++tenants).data,
                           .key = message_text("auth/a"),
                           .end = message_text("auth/b")};

    api_client_think(2 * SIM_S);
    if (!add_grant(client, &tenant))
        return;
    check_listed(client, tenant.login.user);
    /* The first attempt has no token, and logs in. */
    check_access(client, &tenant, tenant.end, false);
    check_access(client, &tenant, tenant.key, true);
    check_access(client, &tenant, tenant.end, false);
    if (!withdraw_grant(client, &tenant))
        return;
    check_access(client, &tenant, tenant.key, false);
    if (sim_chance(50)) {
        has_enabled = false;
        (void)manage(client, "Auth/AuthDisable",
                     &(Etcdserverpb__AuthDisableRequest){0});
        client->has_stopped = true;
    }
}

static void enable_step(struct api_client *client)
{
    struct grant root = {login_root, message_text("k"),
                         message_text("%c", '\0')};
    struct grant app = {login_app, root.key, root.end};

    api_client_think(SIM_S / 4);
    if (!add_grant(client, &root) || !add_grant(client, &app))
        return;
    /* One member misses it. */
    if (sim_chance(500))
        sim_at(0, NULL, nemesis_crash, NULL);
    has_enabled = manage(client, "Auth/AuthEnable",
                         &(Etcdserverpb__AuthEnableRequest){0});
    if (has_enabled)
        client->step = tenant_step;
}

void auth_client_start(void)
{
    (void)api_client_start(&login_root, enable_step);
}
