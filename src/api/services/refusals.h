/* Declares how the services note a refused caller for "chorad doctor". */
#ifndef CHORAD_SERVICES_REFUSALS_H
#define CHORAD_SERVICES_REFUSALS_H

#include "services/call.h"

/* `name` is what the client has sent. */
void call_note_failed_login(struct rpc_call *call, struct bytes name);
/* `text` is that of the error with which a call or the creation of a watcher has failed. */
void call_note_failure(struct rpc_call *call, const char *text);

#endif
