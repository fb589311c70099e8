/* Collects the permissions of an application. */
#include "internal.h"

#include "chorad/codec.h"
#include "chorad/host_identity.h"

#include <string.h>

bool app_is_application(const char *user, const struct admin_names *roles)
{
    char host[MANAGED_NAME_SIZE];

    return strcmp(user, "root") != 0 && !admin_names_have(roles, "root") &&
           !host_identity_parse(user, host);
}

bool app_is_requested(const struct flag_list *prefixes,
                      const Authpb__Permission *permission)
{
    struct bytes key = codec_bytes(permission->key);

    for (size_t i = 0; i < prefixes->count; i++)
        if (admin_is_prefix(permission) &&
            bytes_cmp(key, bytes_of_string(prefixes->items[i])) == 0)
            return true;
    return false;
}

static struct app_grants join_permissions(
    struct app_session *s, const Etcdserverpb__AuthRoleGetResponse **roles,
    size_t count)
{
    struct buf all = {0};
    struct app_grants grants;

    for (size_t i = 0; i < count; i++)
        if (roles[i] != NULL && roles[i]->n_perm > 0)
            buf_append(&all, (const void *)roles[i]->perm,
                       roles[i]->n_perm * sizeof(void *));
    grants = (struct app_grants){.count = all.len / sizeof(void *)};
    if (all.len > 0)
        grants.items = (const Authpb__Permission **)arena_dup(
            &s->arena, all.data, all.len);
    buf_close(&all);
    return grants;
}

int app_read_grants(struct app_session *s, const struct admin_names *roles,
                    struct app_grants *out)
{
    const Etcdserverpb__AuthRoleGetResponse **found;
    int err = admin_get_roles(s->admin, roles, &found, &s->msg);

    *out = join_permissions(s, found, roles->count);
    return err;
}

/* Reads the roles of all the accounts in one batch. */
static int read_account_grants(struct app_session *s,
                               const struct app_accounts *accounts)
{
    const Etcdserverpb__AuthRoleGetResponse **found;
    struct admin_names roles = {0};
    size_t count = 0;
    int err;

    for (size_t i = 0; i < accounts->count; i++)
        count += accounts->items[i].roles.count;
    roles.items = arena_alloc(&s->arena, (count + 1) * sizeof(*roles.items));
    for (size_t i = 0; i < accounts->count; i++)
        for (size_t k = 0; k < accounts->items[i].roles.count; k++)
            roles.items[roles.count++] = accounts->items[i].roles.items[k];
    err = admin_get_roles(s->admin, &roles, &found, &s->msg);
    for (size_t i = 0; i < accounts->count; i++) {
        struct app_account *account = &accounts->items[i];

        account->grants = join_permissions(s, found, account->roles.count);
        found += account->roles.count;
    }
    return err;
}

int app_read_accounts(struct app_session *s, const struct admin_names *users,
                      struct app_accounts *out)
{
    const Etcdserverpb__AuthUserGetResponse **found;
    int err = admin_get_users(s->admin, users, &found, &s->msg);

    *out = (struct app_accounts){
        .items =
            arena_alloc(&s->arena, (users->count + 1) * sizeof(*out->items))};
    if (err < 0)
        return err;
    for (size_t i = 0; i < users->count; i++) {
        struct admin_names roles;

        if (found[i] == NULL)
            continue;
        roles = (struct admin_names){found[i]->roles, found[i]->n_roles};
        if (app_is_application(users->items[i], &roles))
            out->items[out->count++] =
                (struct app_account){.user = users->items[i], .roles = roles};
    }
    return read_account_grants(s, out);
}
