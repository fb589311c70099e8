/* Classifies calls by what they need from this member, before their handlers run. */
#ifndef CHORAD_SERVICES_CALL_NEEDS_H
#define CHORAD_SERVICES_CALL_NEEDS_H

#include "services/call.h"

/* Returns the first stage of the startup in which the call is served. */
enum node_stage call_required_stage(struct rpc_call *call);

/* Returns what the call needs, or NEED_NOTHING if it must not be refused so that the Go
 * client retries it at another member. */
enum health_need call_need(struct rpc_call *call);

/* Returns whether any member can serve the call from its own data. Such a call is redirected
 * only while it waits for the startup. */
bool call_is_local_read_of_go_client(const struct rpc_call *call);

/* Returns whether the Go client repeats the call after etcd's request timeout. */
bool call_is_repeated(const struct rpc_call *call);

#endif
