/* Declares the audit log's view of the calls that have ended. */
#ifndef CHORAD_SERVICES_AUDIT_STATUS_H
#define CHORAD_SERVICES_AUDIT_STATUS_H

#include "chorad/grpc.h"

/* Records the call if the audit log covers it. The arguments are those of `on_status`. */
void call_audit_status(struct rpc_call *call, enum grpc_code code,
                       const char *text);

#endif
