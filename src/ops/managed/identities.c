/* Registers and revokes the identities of hosts, as users and roles of the
 * cluster. */
#include "internal.h"

#include "chorad/auth.h"
#include "chorad/managed_admin.h"
#include "rpc_auth.pb-c.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Adds the role that revokes the identity's peer certificate, and then deletes
 * its user. In the other order, a retry after an interruption would not find
 * the identity in the user list, and the role would never be added. */
static int revoke_identity(struct admin *admin, char *identity,
                           struct errmsg *msg)
{
    char *role = mem_printf(AUTH_REVOKED_PEER_PREFIX "%s", identity);
    int err = admin_add_role(admin, role, msg);

    free(role);
    return err < 0 ? err : admin_delete_user(admin, identity, msg);
}

int managed_revoke_identities(struct admin *admin, const char *name,
                              const char *keep, size_t *count,
                              struct errmsg *msg)
{
    struct admin_names users;
    char *prefix = mem_printf(HOST_IDENTITY_PREFIX "%s:", name);
    int err = admin_list_users(admin, &users, msg);

    *count = 0;
    for (size_t i = 0; err == 0 && i < users.count; i++) {
        char *user = users.items[i];

        if (strncmp(user, prefix, strlen(prefix)) != 0 ||
            (keep != NULL && strcmp(user, keep) == 0))
            continue;
        err = revoke_identity(admin, user, msg);
        (*count)++;
    }
    free(prefix);
    return err;
}

int managed_joined_name(struct admin *admin, uint64_t id,
                        char out[MANAGED_NAME_SIZE], struct errmsg *msg)
{
    struct admin_names users;
    int err = admin_list_users(admin, &users, msg);

    for (size_t i = 0; err == 0 && i < users.count; i++) {
        char identity[MANAGED_IDENTITY_SIZE];

        if (!host_identity_parse(users.items[i], out))
            continue;
        host_identity_format(out, id, identity);
        if (strcmp(identity, users.items[i]) == 0)
            return 0;
    }
    out[0] = '\0';
    return err;
}

static int check_not_revoked(struct admin *admin,
                             const struct managed_host *host,
                             struct errmsg *msg)
{
    Etcdserverpb__AuthRoleGetRequest request =
        ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    int err;

    request.role = mem_printf(AUTH_REVOKED_PEER_PREFIX "%s", host->identity);
    err = admin_call(admin, "Auth/RoleGet", &request.base, NULL, NULL, msg);
    free(request.role);
    if (err == 0)
        return err_set(msg, ERR_PERMISSION_DENIED,
                       "the cluster has removed the member %s and revoked its "
                       "certificates",
                       host->name);
    return err == ERR_ROLE_NOT_FOUND ? 0 : err;
}

int managed_register(struct admin *admin, const struct managed_host *host,
                     struct errmsg *msg)
{
    size_t count;
    int err = check_not_revoked(admin, host, msg);

    if (err == 0)
        err = admin_add_administrator(admin, host->identity, "", false, msg);
    return err < 0 ? err
                   : managed_revoke_identities(admin, host->name,
                                               host->identity, &count, msg);
}

int managed_finish(struct admin *admin, const struct managed_host *host,
                   uint64_t learner_id, struct errmsg *msg)
{
    char password[MANAGED_HEX_SIZE];
    /* The promotion comes first. It fails while the learner lags, so the
     * retries during that time write nothing else. */
    int err = learner_id != 0 ? admin_promote(admin, learner_id, msg) : 0;

    if (err == 0)
        err = managed_register(admin, host, msg);
    if (err < 0 || !host->is_founder)
        return err;
    /* The root user gets a random password, because a user that was created without
     * one can never be given one later. */
    managed_random(password);
    return admin_enable_auth(admin, password, false, msg);
}
