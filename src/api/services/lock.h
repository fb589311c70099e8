/* Declares the Lock and Election services. */
#ifndef CHORAD_SERVICES_LOCK_H
#define CHORAD_SERVICES_LOCK_H

#include "chorad/grpc.h"

extern const struct rpc_service service_lock;
extern const struct rpc_service service_election;

/* Those of a shard that ends, on its thread; NULL is fine. No call waits in any
 * of them. */
struct wait_queues;
void wait_queues_close(struct wait_queues *queues);

#endif
