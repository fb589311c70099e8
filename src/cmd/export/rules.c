/* Names the revocations and limits that an export keeps, but that etcd does not enforce. */
#include "internal.h"

#include "chorad/auth.h"
#include "chorad/base/quote.h"
#include "chorad/credentials.h"
#include "chorad/space.h"

#include <stdio.h>

static void count_rule(void *count, struct bytes role)
{
    (void)role;
    ++*(size_t *)count;
}

static void list_revoked_user(void *list, struct bytes role)
{
    struct revocation revocation;

    if (!revocation_parse_role(role, &revocation))
        return;
    buf_printf(list, " ");
    quote_shell_word(list, revocation.user);
}

void export_warn_of_rules(struct store *store)
{
    struct errmsg msg = {""};
    struct buf users = {0};
    struct auth *auth;
    size_t peers = 0;
    size_t limits = 0;

    if (auth_open(store, NULL, AUTH_COST_DEFAULT, &auth, &msg) < 0) {
        (void)fprintf(stderr,
                      "Warning: cannot check for revocations, which etcd does "
                      "not enforce: %s\n",
                      msg.text);
        return;
    }
    auth_roles_with_prefix(auth, REVOCATION_ROLE_PREFIX, list_revoked_user,
                           &users);
    auth_roles_with_prefix(auth, AUTH_REVOKED_PEER_PREFIX, count_rule, &peers);
    auth_roles_with_prefix(auth, SPACE_LIMIT_ROLE_PREFIX, count_rule, &limits);
    if (users.len > 0)
        (void)fprintf(stderr,
                      "Warning: etcd accepts the revoked certificates of these "
                      "users:%.*s. Before you start etcd, replace the CA. Or "
                      "delete those users and export again; an application "
                      "that has been renewed then needs another name.\n",
                      (int)users.len, (const char *)users.data);
    if (peers > 0)
        (void)fputs("Warning: etcd accepts the peer certificates of removed "
                    "members. If such a key may still exist, replace the CA "
                    "before you start etcd.\n",
                    stderr);
    if (limits > 0)
        (void)fputs("Warning: etcd does not enforce the limits of \"chorad "
                    "space limit\".\n",
                    stderr);
    buf_close(&users);
    auth_close(auth);
}
