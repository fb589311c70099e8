/* Tells the operator which revocations a restored store has. */
#include "cmd/restore.h"

#include "chorad/auth.h"
#include "chorad/base/quote.h"
#include "chorad/credentials.h"

#define NAMES_BYTES_MAX 2000

static void add_revoked_name(void *arg, struct bytes role)
{
    struct revocation revocation;
    struct buf *names = arg;

    if (!revocation_parse_role(role, &revocation) ||
        names->len > NAMES_BYTES_MAX)
        return;
    buf_printf(names, "%s", names->len > 0 ? ", " : "");
    quote_shell_word(names, revocation.user);
    if (names->len > NAMES_BYTES_MAX)
        buf_printf(names, " and others");
}

void restore_warn_of_later_revocations(struct store *store)
{
    struct buf names = {0};
    struct auth *auth = NULL;

    if (auth_open(store, NULL, AUTH_COST_DEFAULT, &auth, NULL) < 0)
        return;
    auth_roles_with_prefix(auth, REVOCATION_ROLE_PREFIX, add_revoked_name,
                           &names);
    if (auth_enabled(auth) || names.len > 0)
        (void)fprintf(stderr,
                      "The source has %s%.*s. If \"chorad app revoke\" or "
                      "\"chorad app remove\" "
                      "was run after the restored point, run it again: those "
                      "certificates and "
                      "passwords work again.\n",
                      names.len > 0 ? "revocations of " : "no revocations",
                      (int)names.len,
                      names.len > 0 ? (const char *)names.data : "");
    buf_close(&names);
    auth_close(auth);
}
