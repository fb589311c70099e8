/* Applies changes to users and looks users up. */
#include "internal.h"

#include "chorad/base/base64.h"
#include "chorad/base/log.h"
#include "tokens.h"
#include <string.h>

static struct user *find_user(const struct auth *auth, struct bytes name)
{
    return named_find(&auth->users, name);
}

/* ---- writing ---- */

static void store_user(struct auth *auth, const struct user *user)
{
    struct buf record = {0};

    record_put_user(&record, user);
    store_put(auth->store, STORE_AUTH_USERS, user->named.name,
              bytes_of(record.data, record.len));
    buf_close(&record);
}

/* Stores the user, replacing any user of the same name. Does not change the
 * auth revision. */
static void put_user(struct auth *auth, struct user *user)
{
    bool there;
    size_t at = named_place(&auth->users, user->named.name, &there);

    store_user(auth, user);
    if (there) {
        user_free(auth->users.items[at]);
        auth->users.items[at] = &user->named;
    } else {
        named_insert(&auth->users, at, &user->named);
    }
}

/* The caller has already built the new user, so readers wait only while it is
 * stored and swapped in. */
static void change_user(struct auth *auth, struct user *user, bool narrows)
{
    bool is_new = find_user(auth, user->named.name) == NULL;

    auth_lock_write(auth);
    if (narrows || is_new)
        user->stamps.narrowed_at = auth_count_withdrawal(auth);
    if (is_new)
        user->stamps.created_at = user->stamps.narrowed_at;
    put_user(auth, user);
    auth_bump(auth);
    auth_unlock(auth);
}

/* Returns a copy to modify, with capacity for one more role. Readers may still
 * be using the original. */
static struct user *copy_user(const struct user *old)
{
    struct user *user = user_new(old->named.name);
    struct arena *arena = &user->named.arena;

    user->password = record_copy(arena, old->password);
    user->has_options = old->has_options;
    user->no_password = old->no_password;
    user->stamps = old->stamps;
    user->roles = arena_alloc(arena, (old->n_roles + 1) * sizeof(struct bytes));
    for (size_t i = 0; i < old->n_roles; i++)
        user->roles[user->n_roles++] = record_copy(arena, old->roles[i]);
    return user;
}

static void drop_role(struct user *user, struct bytes role)
{
    size_t n = 0;

    for (size_t i = 0; i < user->n_roles; i++)
        if (!is_same_name(user->roles[i], role))
            user->roles[n++] = user->roles[i];
    user->n_roles = n;
}

/* ---- passwords ---- */

/* Entries from etcd before 3.5 have a cleartext password instead of a hash.
 * Hashing it here blocks the loop and, as in etcd, gives each member a
 * different hash. */
static int hash_of_password(const struct auth *auth,
                            struct auth_password password, struct buf *out)
{
    int err;

    if (password.clear.len > 0 && password.hashed.len == 0)
        err = auth_hash_password(password.clear, auth->legacy_cost, out);
    else
        err = base64_decode(out, BASE64_PADDED, password.hashed);
    return err < 0 ? ERR_NO_PASSWORD_USER : 0;
}

/* No hash is stored for a user with the no_password option. */
static int set_hash(const struct auth *auth, struct user *user,
                    struct auth_password password)
{
    struct buf hash = {0};
    int err = 0;

    user->password = (struct bytes){NULL, 0};
    if (!user->no_password)
        err = hash_of_password(auth, password, &hash);
    if (err == 0 && hash.len > 0)
        user->password =
            record_copy(&user->named.arena, bytes_of(hash.data, hash.len));
    buf_close(&hash);
    return err;
}

int auth_password_of(struct auth *auth, struct bytes name, struct buf *hash,
                     uint64_t *rev)
{
    const struct user *user;
    int err = 0;

    if (!auth_enabled(auth))
        return ERR_AUTH_NOT_ENABLED;
    auth_lock_read(auth);
    user = find_user(auth, name);
    if (user == NULL) {
        err = ERR_AUTH_FAILED;
    } else if (user->no_password) {
        err = ERR_NO_PASSWORD_USER;
    } else {
        /* Copy the hash, because comparing it is slow and the user may be
         * deleted meanwhile. The revision lets the caller detect an auth change
         * during the login. */
        buf_append(hash, user->password.data, user->password.len);
        *rev = auth_revision(auth);
    }
    auth_unlock(auth);
    return err;
}

bool auth_user_exists(struct auth *auth, struct bytes name)
{
    bool exists;

    auth_lock_read(auth);
    exists = find_user(auth, name) != NULL;
    auth_unlock(auth);
    return exists;
}

/* ---- changes ---- */

int auth_user_add(struct auth *auth, struct bytes name, bool no_password,
                  struct auth_password password)
{
    struct user *user;
    int err;

    if (name.len == 0)
        return ERR_USER_EMPTY;
    if (find_user(auth, name) != NULL)
        return ERR_USER_EXISTS;
    /* This error stops the member, because it cannot store a name that the
     * other members have accepted. */
    if (name.len > AUTH_NAME_MAX)
        return ERR_NAME_TOO_LONG;
    user = user_new(name);
    user->has_options = true;
    user->no_password = no_password;
    err = set_hash(auth, user, password);
    if (err < 0) {
        user_free(user);
        return err;
    }
    change_user(auth, user, false);
    log_info("added a user", LOG_BYTES("user-name", name.data, name.len));
    return 0;
}

int auth_user_delete(struct auth *auth, struct bytes name)
{
    bool there;
    size_t at = named_place(&auth->users, name, &there);

    /* The root user must exist while auth is enabled, so that at least one user
     * can manage auth. */
    if (auth_enabled(auth) && is_same_name(name, auth_root()))
        return ERR_AUTH_MGMT;
    if (!there)
        return ERR_USER_NOT_FOUND;
    /* The old tokens must not identify a new user of the same name. */
    tokens_forget_user(auth->tokens, name);
    auth_lock_write(auth);
    store_delete(auth->store, STORE_AUTH_USERS, name);
    user_free(auth->users.items[at]);
    named_remove(&auth->users, at);
    (void)auth_count_withdrawal(auth);
    auth_bump(auth);
    auth_unlock(auth);
    log_info("deleted a user", LOG_BYTES("user-name", name.data, name.len));
    return 0;
}

int auth_user_set_password(struct auth *auth, struct bytes name,
                           struct auth_password password)
{
    const struct user *old = find_user(auth, name);
    struct user *user;
    int err;

    if (old == NULL)
        return ERR_USER_NOT_FOUND;
    user = copy_user(old);
    err = set_hash(auth, user, password);
    if (err < 0) {
        user_free(user);
        return err;
    }
    /* Simple tokens that were issued for the old password must stop working. */
    tokens_forget_user(auth->tokens, name);
    change_user(auth, user, false);
    log_info("changed the password of a user",
             LOG_BYTES("user-name", name.data, name.len));
    return 0;
}

int auth_user_grant(struct auth *auth, struct bytes name, struct bytes role)
{
    const struct user *old = find_user(auth, name);
    struct user *user;
    size_t at;

    if (old == NULL)
        return ERR_USER_NOT_FOUND;
    /* The root role permits everything, even if it has no record. */
    if (!is_same_name(role, auth_root()) &&
        named_find(&auth->roles, role) == NULL)
        return ERR_ROLE_NOT_FOUND;
    if (user_has_role(old, role))
        return 0;
    user = copy_user(old);
    /* Insert the role in sorted order, which is the stored order. */
    for (at = user->n_roles; at > 0; at--) {
        if (bytes_cmp(user->roles[at - 1], role) < 0)
            break;
        user->roles[at] = user->roles[at - 1];
    }
    user->roles[at] = record_copy(&user->named.arena, role);
    user->n_roles++;
    change_user(auth, user, false);
    log_info("granted a role to a user",
             LOG_BYTES("user-name", name.data, name.len),
             LOG_BYTES("role-name", role.data, role.len));
    return 0;
}

int auth_user_revoke(struct auth *auth, struct bytes name, struct bytes role)
{
    const struct user *old = find_user(auth, name);
    struct user *user;

    /* The root user must keep the root role while auth is enabled. */
    if (auth_enabled(auth) && is_same_name(name, auth_root()) &&
        is_same_name(role, auth_root()))
        return ERR_AUTH_MGMT;
    if (old == NULL)
        return ERR_USER_NOT_FOUND;
    if (!user_has_role(old, role))
        return ERR_ROLE_NOT_GRANTED;
    user = copy_user(old);
    drop_role(user, role);
    change_user(auth, user, true);
    log_info("revoked a role from a user",
             LOG_BYTES("user-name", name.data, name.len),
             LOG_BYTES("role-name", role.data, role.len));
    return 0;
}

/* Called with the write lock held when a role is deleted. The caller increments
 * the auth revision once. */
void users_drop_role(struct auth *auth, struct bytes role)
{
    for (size_t i = 0; i < auth->users.n; i++) {
        const struct user *old =
            (const struct user *)(const void *)auth->users.items[i];
        struct user *user;

        if (!user_has_role(old, role))
            continue;
        user = copy_user(old);
        drop_role(user, role);
        put_user(auth, user);
    }
}

/* ---- queries ---- */

void auth_users(const struct auth *auth, auth_name_cb visit, void *arg)
{
    for (size_t i = 0; i < auth->users.n; i++)
        visit(arg, auth->users.items[i]->name);
}

int auth_user_roles(const struct auth *auth, struct bytes name,
                    auth_name_cb visit, void *arg)
{
    const struct user *user = find_user(auth, name);

    if (user == NULL)
        return ERR_USER_NOT_FOUND;
    for (size_t i = 0; i < user->n_roles; i++)
        visit(arg, user->roles[i]);
    return 0;
}

bool auth_user_has(const struct auth *auth, struct bytes name,
                   struct bytes role)
{
    const struct user *user = find_user(auth, name);

    return user != NULL && user_has_role(user, role);
}
