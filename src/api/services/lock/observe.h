/* Declares Election.Leader and Election.Observe. */
#ifndef CHORAD_SERVICES_LOCK_OBSERVE_H
#define CHORAD_SERVICES_LOCK_OBSERVE_H

#include "chorad/grpc.h"

void leader_open(struct rpc_call *call);
void leader_drain(struct rpc_call *call);

void observe_open(struct rpc_call *call);
void observe_drained(struct rpc_call *call);
void observe_done(struct rpc_call *call);

#endif
