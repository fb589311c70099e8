/* Declares the Lock and Election services. */
#ifndef CHORAD_SERVICES_LOCK_H
#define CHORAD_SERVICES_LOCK_H

#include "chorad/grpc.h"

extern const struct rpc_service service_lock;
extern const struct rpc_service service_election;

/* Frees a shard's wait queues, on its thread. No call may be waiting. Accepts NULL. */
struct wait_queues;
void wait_queues_close(struct wait_queues *queues);

#endif
