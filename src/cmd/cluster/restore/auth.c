/* Edits the users and roles of a restored store before its member starts:
 * revokes the hosts' old identities, adds this host's new one, and enables
 * authentication. Also keeps the revocations that hosts and backups know. */
#include "internal.h"

#include "chorad/auth.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "cmd/restore.h"

#include <stdlib.h>

static void collect_host_user(void *arg, struct bytes name)
{
    char *user = mem_printf("%.*s", (int)name.len, (const char *)name.data);
    char host[MANAGED_NAME_SIZE];

    if (strlen(user) == name.len && host_identity_parse(user, host))
        env_list_set(arg, user, "");
    free(user);
}

static int ensure_stored_role(struct auth *auth, const char *name)
{
    int err = auth_role_add(auth, bytes_of_string(name));

    return err == ERR_ROLE_EXISTS ? 0 : err;
}

static int revoke_stored_hosts(struct auth *auth)
{
    struct env_list users = {0};
    int err = 0;

    auth_users(auth, collect_host_user, &users);
    for (size_t i = 0; err == 0 && i < users.count; i++) {
        const char *user = users.items[i].name;
        char *role = mem_printf(AUTH_REVOKED_PEER_PREFIX "%s", user);

        err = ensure_stored_role(auth, role);
        if (err == 0)
            err = auth_user_delete(auth, bytes_of_string(user));
        free(role);
    }
    env_list_close(&users);
    return err;
}

/* An existing user keeps its password. */
static int ensure_stored_administrator(struct auth *auth, const char *name,
                                       const char *password)
{
    int err = auth_user_add(
        auth, bytes_of_string(name), password[0] == '\0',
        (struct auth_password){.clear = bytes_of_string(password)});

    if (err < 0 && err != ERR_USER_EXISTS)
        return err;
    return auth_user_grant(auth, bytes_of_string(name),
                           bytes_of_string("root"));
}

static void print_added(struct buf *added)
{
    struct bytes rest = bytes_of(added->data, added->len);
    struct bytes role;

    while (record_list_next(&rest, &role))
        restore_print_kept(stdout, role);
    buf_close(added);
}

int restore_pass_revocations(struct admin *admin, struct bytes known,
                             struct errmsg *msg)
{
    struct buf added = {0};
    int err = managed_return_records(admin, known, &added, msg);

    print_added(&added);
    return err;
}

int restore_secure_store(struct store *store, const char *identity,
                         struct bytes known, bool *was_enabled,
                         struct errmsg *msg)
{
    char password[MANAGED_HEX_SIZE];
    struct auth *auth;
    struct buf added = {0};
    int err = restore_open_auth(store, &auth, msg);

    if (err < 0)
        return err;
    *was_enabled = auth_enabled(auth);
    /* A new root user gets a random password, because a user that is created
     * without a password can never be given one. */
    managed_random(password);
    auth_outdate_lost_tokens(auth, clock_wall_ns() / NS_PER_MS);
    err = revoke_stored_hosts(auth);
    if (err == 0)
        err = restore_keep_records(auth, known, true, &added);
    print_added(&added);
    if (err == 0)
        err = ensure_stored_role(auth, "root");
    if (err == 0)
        err = ensure_stored_administrator(auth, "root", password);
    if (err == 0)
        err = ensure_stored_administrator(auth, identity, "");
    if (err == 0)
        err = auth_enable(auth);
    auth_close(auth);
    return err < 0
               ? err_set(
                     msg, err,
                     "cannot enable authentication in the restored data: %s",
                     err_text(err))
               : 0;
}
