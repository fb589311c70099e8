/* Declares how the services note a refused caller for "chorad doctor". */
#ifndef CHORAD_SERVICES_REFUSALS_H
#define CHORAD_SERVICES_REFUSALS_H

#include "services/call.h"

/* `name` is what the client has sent. */
void call_note_failed_login(struct rpc_call *call, struct bytes name);
/* Call it after ERR_PERMISSION_DENIED or ERR_USER_NOT_FOUND. */
void call_note_denial(struct rpc_call *call);

#endif
