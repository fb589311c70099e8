/* Applies changes to roles and looks roles up. */
#include "internal.h"

#include "chorad/auth_notes.h"
#include "chorad/base/log.h"
#include "perm_order.h"
#include <stdlib.h>
#include <string.h>

static struct role *find_role(const struct auth *auth, struct bytes name)
{
    return named_find(&auth->roles, name);
}

/* Stores the role, replacing any role of the same name, and increments the auth
 * revision. */
static void change_role(struct auth *auth, struct role *role, bool narrows)
{
    struct bytes name = role->named.name;
    struct buf record = {0};
    bool there;
    size_t at = named_place(&auth->roles, name, &there);

    record_put_role(&record, role);
    auth_lock_write(auth);
    store_put(auth->store, STORE_AUTH_ROLES, name,
              bytes_of(record.data, record.len));
    if (there) {
        /* The users' cached permissions point into the old role. */
        perms_forget(auth, name);
        role_free(auth->roles.items[at]);
        auth->roles.items[at] = &role->named;
    } else {
        named_insert(&auth->roles, at, &role->named);
        auth_note_new_role(auth, name);
    }
    if (narrows)
        auth_narrow_role(auth, name);
    auth_bump(auth);
    auth_unlock(auth);
    buf_close(&record);
}

int auth_role_add(struct auth *auth, struct bytes name)
{
    if (name.len == 0)
        return ERR_ROLE_EMPTY;
    if (find_role(auth, name) != NULL)
        return ERR_ROLE_EXISTS;
    if (name.len > AUTH_NAME_MAX)
        return ERR_NAME_TOO_LONG;
    change_role(auth, role_new(name), false);
    auth_notes_see_role(auth, name);
    log_info("added a role", LOG_BYTES("role-name", name.data, name.len));
    return 0;
}

int auth_role_delete(struct auth *auth, struct bytes name)
{
    bool there;
    size_t at = named_place(&auth->roles, name, &there);

    if (auth_enabled(auth) && is_same_name(name, auth_root()))
        return ERR_AUTH_MGMT;
    if (!there) {
        auth_notes_see_waiver(auth, name);
        return ERR_ROLE_NOT_FOUND;
    }
    auth_lock_write(auth);
    store_delete(auth->store, STORE_AUTH_ROLES, name);
    auth_narrow_role(auth, name);
    /* Revoke the role in the same change, so that there is no auth revision at
     * which a user has a deleted role. */
    users_drop_role(auth, name);
    /* The cached permissions that pointed into the role were freed with the
     * replaced users. */
    role_free(auth->roles.items[at]);
    named_remove(&auth->roles, at);
    auth_bump(auth);
    auth_unlock(auth);
    auth_note_deleted_role(auth, name);
    log_info("deleted a role", LOG_BYTES("role-name", name.data, name.len));
    return 0;
}

/* ---- permissions ---- */

/* Returns a copy to modify, with capacity for one more permission. Readers may
 * still be using the original. */
static struct role *copy_role(const struct role *old)
{
    struct role *role = role_new(old->named.name);
    struct arena *arena = &role->named.arena;

    role->perms = arena_alloc(arena, (old->n_perms + 1) * sizeof(*role->perms));
    for (size_t i = 0; i < old->n_perms; i++)
        role->perms[role->n_perms++] = (struct auth_permission){
            old->perms[i].type, record_copy(arena, old->perms[i].key),
            record_copy(arena, old->perms[i].end)};
    return role;
}

int auth_check_permission(struct auth_permission permission)
{
    struct bytes end = permission.end;
    bool is_range = end.len == 0 || bytes_cmp(permission.key, end) < 0 ||
                    (end.len == 1 && end.data[0] == 0);

    return permission.key.len > 0 && is_range ? 0 : ERR_AUTH_MGMT;
}

/* Returns the permission that a grant updates, or NULL if the grant adds one.
 * As in etcd, only the first permission with the same key is considered. */
static struct auth_permission *find_granted(const struct role *role,
                                            const struct auth_permission *perm)
{
    size_t at = 0;

    while (at < role->n_perms && bytes_cmp(role->perms[at].key, perm->key) < 0)
        at++;
    if (at < role->n_perms && is_same_name(role->perms[at].key, perm->key) &&
        is_same_name(role->perms[at].end, perm->end))
        return &role->perms[at];
    return NULL;
}

int auth_role_grant(struct auth *auth, struct bytes name,
                    struct auth_permission permission)
{
    const struct role *old = find_role(auth, name);
    struct auth_permission *there;
    struct role *role;
    int err = auth_check_permission(permission);

    if (err < 0)
        return err;
    if (old == NULL)
        return ERR_ROLE_NOT_FOUND;
    role = copy_role(old);
    there = find_granted(role, &permission);
    if (there != NULL) {
        there->type = permission.type;
    } else {
        struct arena *arena = &role->named.arena;

        role->perms[role->n_perms++] = (struct auth_permission){
            permission.type, record_copy(arena, permission.key),
            record_copy(arena, permission.end)};
        perm_order(role->perms, role->n_perms);
    }
    /* A grant can change the type of a permission to write-only. */
    change_role(auth, role, there != NULL);
    log_info("granted a permission to a role",
             LOG_BYTES("role-name", name.data, name.len),
             LOG_I64("type", permission.type),
             LOG_BYTES("key", permission.key.data, permission.key.len),
             LOG_BYTES("range-end", permission.end.data, permission.end.len));
    return 0;
}

int auth_role_revoke(struct auth *auth, struct bytes name, struct bytes key,
                     struct bytes end)
{
    const struct role *old = find_role(auth, name);
    struct role *role;
    size_t n = 0;

    if (old == NULL)
        return ERR_ROLE_NOT_FOUND;
    role = copy_role(old);
    /* As in etcd, remove all matching permissions. There may be duplicates,
     * because a grant considers only the first permission with its key. */
    for (size_t i = 0; i < role->n_perms; i++)
        if (!is_same_name(role->perms[i].key, key) ||
            !is_same_name(role->perms[i].end, end))
            role->perms[n++] = role->perms[i];
    role->n_perms = n;
    if (n == old->n_perms) {
        role_free(role);
        return ERR_PERMISSION_NOT_GRANTED;
    }
    change_role(auth, role, true);
    log_info("revoked a permission from a role",
             LOG_BYTES("role-name", name.data, name.len),
             LOG_BYTES("key", key.data, key.len),
             LOG_BYTES("range-end", end.data, end.len));
    return 0;
}

/* ---- queries ---- */

void auth_roles(const struct auth *auth, auth_name_cb visit, void *arg)
{
    for (size_t i = 0; i < auth->roles.n; i++)
        visit(arg, auth->roles.items[i]->name);
}

void auth_roles_with_prefix(struct auth *auth, const char *prefix,
                            auth_name_cb visit, void *arg)
{
    const struct bytes start = bytes_of_string(prefix);
    const struct named_list *roles = &auth->roles;
    bool there;

    auth_lock_read(auth);
    for (size_t i = named_place(roles, start, &there);
         i < roles->n && bytes_has_prefix(roles->items[i]->name, start); i++)
        visit(arg, roles->items[i]->name);
    auth_unlock(auth);
}

bool auth_peer_is_revoked(const struct auth *auth, const char *common_name)
{
    char *name = mem_printf(AUTH_REVOKED_PEER_PREFIX "%s", common_name);
    bool revoked = find_role(auth, bytes_of_string(name)) != NULL;

    free(name);
    return revoked;
}

int auth_role_permissions(
    const struct auth *auth, struct bytes name,
    void (*visit)(void *arg, const struct auth_permission *permission),
    void *arg)
{
    const struct auth_permission everything = {AUTH_READWRITE, bytes_of("", 0),
                                               bytes_of("", 1)};
    const struct role *role = find_role(auth, name);

    if (role == NULL)
        return ERR_ROLE_NOT_FOUND;
    /* As in etcd, the root role reports access to all keys, whatever
     * permissions are stored for it. */
    if (is_same_name(name, auth_root())) {
        visit(arg, &everything);
        return 0;
    }
    for (size_t i = 0; i < role->n_perms; i++)
        visit(arg, &role->perms[i]);
    return 0;
}
