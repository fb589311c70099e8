/* Declares how a call is traced. */
#ifndef CHORAD_SERVICES_SPANS_H
#define CHORAD_SERVICES_SPANS_H

#include "chorad/grpc.h"

/* For services_on_status, if the services have a tracer: submits the call's spans if
 * it is sampled. */
void call_trace(struct rpc_call *call, enum grpc_code code, const char *text);

#endif
