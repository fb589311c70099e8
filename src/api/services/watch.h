/* Declares the Watch service. */
#ifndef CHORAD_SERVICES_WATCH_H
#define CHORAD_SERVICES_WATCH_H

#include "chorad/grpc.h"

struct services;

extern const struct rpc_service service_watch;

/* Registers the metrics, so that zeros are shown before the first watcher. */
void watches_open(void);
/* Once the shards' threads are gone. */
void watches_close(struct services *services);

/* Sends the progress notifications that are due. The loop, about ten times a
 * progress interval. */
void watches_tick(struct services *services);

#endif
