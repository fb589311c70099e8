/* Sets and removes the limit of a prefix, which is a role (chorad/space.h). */
#include "internal.h"

#include "chorad/restriction.h"
#include "chorad/space.h"

#include <stdlib.h>
#include <string.h>

/* Every limit has three series in /metrics, and is measured at each scrape. */
#define LIMITS_MAX 10000

static bool read_limit_of(const char *role, struct admin_limited target,
                          uint64_t *bytes)
{
    struct buf prefix = {0};
    enum space_scope scope;
    bool is_same =
        space_limit_parse_role(bytes_of_string(role), &prefix, &scope, bytes) ==
            0 &&
        (scope == SPACE_EACH_FOLDER) == target.is_each_folder &&
        bytes_cmp(bytes_of(prefix.data, prefix.len), target.prefix) == 0;

    buf_close(&prefix);
    return is_same;
}

static bool is_limit_of(const char *role, struct admin_limited target)
{
    uint64_t bytes;

    return read_limit_of(role, target, &bytes);
}

bool admin_find_space_limit(const struct admin_names *roles,
                            struct bytes prefix, uint64_t *limit_bytes)
{
    const struct admin_limited target = {.prefix = prefix};
    uint64_t bytes;

    *limit_bytes = UINT64_MAX;
    for (size_t i = 0; i < roles->count; i++)
        if (read_limit_of(roles->items[i], target, &bytes) &&
            bytes < *limit_bytes)
            *limit_bytes = bytes;
    return *limit_bytes != UINT64_MAX;
}

static int add_limit_role(struct admin *admin, const struct admin_names *roles,
                          struct admin_limited target, const char *role,
                          struct errmsg *msg)
{
    size_t others = 0;

    for (size_t i = 0; i < roles->count; i++)
        others += strstr(roles->items[i], SPACE_LIMIT_ROLE_PREFIX) ==
                      roles->items[i] &&
                  !is_limit_of(roles->items[i], target);
    if (others >= LIMITS_MAX)
        return err_set(msg, ERR_TOOBIG,
                       "the cluster has %d limits already; remove one first",
                       LIMITS_MAX);
    if (strlen(role) > AUTH_NAME_MAX)
        return err_set(msg, ERR_TOOBIG,
                       "the prefix is too long, because the name of its role "
                       "would have %zu bytes instead of at most %d",
                       strlen(role), AUTH_NAME_MAX);
    return admin_add_role(admin, role, msg);
}

/* Keeps "chorad doctor" from reporting the removal. A failure is ignored, because the limit is
 * gone anyway, and the doctor's finding then advises repeating the command. */
static void waive_limit(struct admin *admin, struct bytes prefix,
                        enum space_scope scope)
{
    char *role = space_limit_role(prefix, scope, 0);
    char *waiver = restriction_waiver(role);
    struct errmsg ignored = {""};

    (void)admin_delete_role(admin, waiver, &ignored);
    free(waiver);
    free(role);
}

/* The new role is added before the old one is deleted, so the prefix always has a limit.
 * Only roles from the earlier list are deleted, so two commands at once keep each other's. */
int admin_set_space_limit(struct admin *admin, struct admin_limited target,
                          const uint64_t *limit_bytes, struct errmsg *msg)
{
    enum space_scope scope =
        target.is_each_folder ? SPACE_EACH_FOLDER : SPACE_WHOLE_PREFIX;
    char *role = limit_bytes != NULL
                     ? space_limit_role(target.prefix, scope, *limit_bytes)
                     : NULL;
    struct admin_names roles = {0};
    int err = admin_list_roles(admin, &roles, msg);
    bool had_limit = false;

    if (err == 0 && role != NULL)
        err = add_limit_role(admin, &roles, target, role, msg);
    for (size_t i = 0; i < roles.count && err == 0; i++) {
        if (!is_limit_of(roles.items[i], target))
            continue;
        had_limit = true;
        if (role == NULL || strcmp(roles.items[i], role) != 0)
            err = admin_delete_role(admin, roles.items[i], msg);
    }
    if (err == 0 && role == NULL && target.prefix.len > 0)
        waive_limit(admin, target.prefix, scope);
    free(role);
    return err == 0 && limit_bytes == NULL && !had_limit ? ERR_NOTFOUND : err;
}
