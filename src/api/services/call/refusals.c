/* Notes the callers that are refused because of who they are (chorad/auth_notes.h). */
#include "services/refusals.h"

#include "chorad/auth_notes.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/connection.h"

#include <string.h>

static void note_refused_caller(struct rpc_call *call,
                                enum refusal_reason reason, struct bytes user)
{
    auth_note_refusal(services_of(call)->auth,
                      (struct client_refusal){
                          reason, user, peer_without_port(rpc_peer(call))},
                      clock_mono_ns() / NS_PER_S);
}

void call_note_failed_login(struct rpc_call *call, struct bytes name)
{
    note_refused_caller(call,
                        auth_user_exists(services_of(call)->auth, name)
                            ? REFUSAL_WRONG_PASSWORD
                            : REFUSAL_LOGIN_NO_USER,
                        name);
}

/* An existing user that lacks a permission is not noted. Its error names the cause, and
 * health checks are denied routinely. */
static void note_denied_caller(struct rpc_call *call)
{
    struct auth_who who;

    if (call_identify(call, &who) == 0 && who.len > 0 &&
        !auth_user_exists(services_of(call)->auth, auth_name(&who)))
        note_refused_caller(call, REFUSAL_NO_USER, auth_name(&who));
}

/* A token that is no longer valid names no user, but its connection may have had one.
 *
 * Go's client answers the refusal with a login. That either succeeds, as after a routine
 * expiry, or is noted with its cause. */
static void note_refused_token(struct rpc_call *call)
{
    const struct connection *connection = rpc_connection(call);

    if (!call->is_grpc_go)
        note_refused_caller(
            call, REFUSAL_TOKEN,
            connection != NULL ? connection_holder_name(connection, HOLDER_USER)
                               : bytes_of("", 0));
}

/* Compares texts, because the Lock and Election services give all errors one status code. */
void call_note_failure(struct rpc_call *call, const char *text)
{
    if (strcmp(text, err_text(ERR_PERMISSION_DENIED)) == 0 ||
        strcmp(text, err_text(ERR_USER_NOT_FOUND)) == 0)
        note_denied_caller(call);
    else if (strcmp(text, err_text(ERR_AUTH_TOKEN)) == 0)
        note_refused_token(call);
}
