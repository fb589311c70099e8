/* Identifies the caller and checks privileged operations. This is repeated for
 * each request, because a token may expire or its user change while the
 * connection stays open. */
#include "services/call.h"

#include "chorad/base/clock.h"
#include "chorad/token_rules.h"

#include <string.h>

static int read_credentials(const struct rpc_call *call, struct auth_who *who)
{
    struct auth *auth = services_of(call)->auth;
    int err = 0;

    who->rev = 0;
    who->len = 0;
    if (!auth_enabled(auth))
        return 0;
    if (call->token.data != NULL)
        err = auth_identify(auth, auth_bare_token(call->token), clock_mono_ns(),
                            clock_wall_ns(), who);
    else if (call->common_name.data != NULL)
        *who = auth_who_named(auth, call->common_name);
    return err;
}

int call_identify(const struct rpc_call *call, struct auth_who *who)
{
    int err = read_credentials(call, who);

    if (err == 0 && call_auth_on(call))
        rpc_load_set_user(call, auth_name(who));
    return err;
}

int call_identify_for_check(const struct rpc_call *call, struct auth_who *who)
{
    int err = call_identify(call, who);

    if (err == 0 && who->rev != 0 &&
        (call->token.data == NULL ||
         !tokens_bind_auth_revision(services_of(call)->auth)))
        who->rev = AUTH_ANY_REVISION;
    return err;
}

void call_identify_connection(const struct rpc_call *call)
{
    struct connection *connection = rpc_connection(call);
    bool has_users = call_auth_on(call);
    struct auth_who who;

    if (connection == NULL)
        return;
    if (has_users && connection_lacks_user(connection) &&
        read_credentials(call, &who) == 0 && who.len > 0)
        connection_set_user(connection, auth_name(&who));
    /* A login can be canceled like a lock, but it ends soon, and its connection's user is still to come. */
    connection_note_call(connection,
                         rpc_call_lasts(call->method) &&
                             strcmp(call->service->name, "etcdserverpb.Auth") !=
                                 0,
                         has_users);
}

static bool require_who(struct rpc_call *call, bool root)
{
    struct auth *auth = services_of(call)->auth;
    struct auth_who who;
    int err;

    if (!call_auth_on(call))
        return true;
    err = call_identify(call, &who);
    if (err == 0)
        err = root ? auth_may_manage(auth, &who) : auth_is_somebody(auth, &who);
    if (err < 0)
        rpc_fail(call, err);
    return err == 0;
}

bool call_require_user(struct rpc_call *call)
{
    return require_who(call, false);
}

bool call_require_root(struct rpc_call *call)
{
    return require_who(call, true);
}
