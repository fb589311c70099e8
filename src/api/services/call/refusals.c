/* Notes the callers that are refused because of who they are (chorad/auth_notes.h). */
#include "services/refusals.h"

#include "chorad/auth_notes.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"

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
void call_note_denial(struct rpc_call *call)
{
    struct auth_who who;

    if (call_identify(call, &who) == 0 && who.len > 0 &&
        !auth_user_exists(services_of(call)->auth, auth_name(&who)))
        note_refused_caller(call, REFUSAL_NO_USER, auth_name(&who));
}
