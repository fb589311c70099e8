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

int app_read_grants(struct app_session *s, const struct admin_names *roles,
                    struct app_grants *out)
{
    struct buf all = {0};
    int err = 0;

    for (size_t i = 0; i < roles->count && err == 0; i++) {
        const Etcdserverpb__AuthRoleGetResponse *role;

        err = admin_role_permissions(s->admin, roles->items[i], &role, &s->msg);
        if (err == 0 && role->n_perm > 0)
            buf_append(&all, (const void *)role->perm,
                       role->n_perm * sizeof(void *));
        if (err == ERR_ROLE_NOT_FOUND)
            err = 0;
    }
    *out = (struct app_grants){.count = all.len / sizeof(void *)};
    if (all.len > 0)
        out->items = (const Authpb__Permission **)arena_dup(&s->arena, all.data,
                                                            all.len);
    buf_close(&all);
    return err;
}
