/* Holds the calls that this member cannot serve now, and then sends their clients to another
 * member. node/health/redirection.c decides when, and lists the other parts of that rule. */
#ifndef CHORAD_SERVICES_REDIRECTION_H
#define CHORAD_SERVICES_REDIRECTION_H

#include "services/call.h"

/* Runs on the shard before the call's handler. Returns false if the call is held, and then
 * admits or rejects it later. */
bool redirection_admit_call(const struct services *services,
                            struct rpc_call *call);

/* Ends the open streams that a member in that state cannot serve. Main loop only. */
void redirection_check_streams(const struct node_health *health,
                               struct rpc_server *server);

#endif
