/* Reads many users or roles concurrently. */
#include "internal.h"

struct user_batch {
    const struct admin_names *names;
    Etcdserverpb__AuthUserGetRequest request;
    const Etcdserverpb__AuthUserGetResponse **found;
};

static const ProtobufCMessage *request_user(void *arg, size_t index)
{
    struct user_batch *batch = arg;

    batch->request.name = batch->names->items[index];
    return &batch->request.base;
}

static int take_user(void *arg, size_t index, ProtobufCMessage *response,
                     struct errmsg *msg)
{
    struct user_batch *batch = arg;

    (void)msg;
    batch->found[index] = (const Etcdserverpb__AuthUserGetResponse *)response;
    return 0;
}

int admin_get_users(struct admin *admin, const struct admin_names *users,
                    const Etcdserverpb__AuthUserGetResponse ***out,
                    struct errmsg *msg)
{
    struct user_batch state = {
        .names = users,
        .request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT,
        .found =
            arena_zalloc(&admin->arena, (users->count + 1) * sizeof(void *))};
    const struct client_batch batch = {
        .call = {.method = "/etcdserverpb.Auth/UserGet",
                 .response_type =
                     &etcdserverpb__auth_user_get_response__descriptor},
        .count = users->count,
        .request = request_user,
        .take = take_user,
        .absent_err = ERR_USER_NOT_FOUND,
        .arg = &state};

    *out = state.found;
    return admin_call_batch(admin, batch, msg);
}

struct role_batch {
    const struct admin_names *names;
    Etcdserverpb__AuthRoleGetRequest request;
    const Etcdserverpb__AuthRoleGetResponse **found;
};

static const ProtobufCMessage *request_role(void *arg, size_t index)
{
    struct role_batch *batch = arg;

    batch->request.role = batch->names->items[index];
    return &batch->request.base;
}

static int take_role_response(void *arg, size_t index,
                              ProtobufCMessage *response, struct errmsg *msg)
{
    struct role_batch *batch = arg;

    (void)msg;
    batch->found[index] = (const Etcdserverpb__AuthRoleGetResponse *)response;
    return 0;
}

int admin_get_roles(struct admin *admin, const struct admin_names *roles,
                    const Etcdserverpb__AuthRoleGetResponse ***out,
                    struct errmsg *msg)
{
    struct role_batch state = {
        .names = roles,
        .request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT,
        .found =
            arena_zalloc(&admin->arena, (roles->count + 1) * sizeof(void *))};
    const struct client_batch batch = {
        .call = {.method = "/etcdserverpb.Auth/RoleGet",
                 .response_type =
                     &etcdserverpb__auth_role_get_response__descriptor},
        .count = roles->count,
        .request = request_role,
        .take = take_role_response,
        .absent_err = ERR_ROLE_NOT_FOUND,
        .arg = &state};

    *out = state.found;
    return admin_call_batch(admin, batch, msg);
}
