/* Declares the Watch service. */
#ifndef CHORAD_SERVICES_WATCH_H
#define CHORAD_SERVICES_WATCH_H

#include "chorad/grpc.h"

struct services;

extern const struct rpc_service service_watch;

/* Registers the metrics, so that zeros are shown before the first watcher. */
void watches_open(void);
/* Frees the Watch state of all shards, once their threads have exited. */
void watches_close(struct services *services);

/* Returns the number of watchers of an open Watch stream. Call it on the stream's shard. */
size_t watch_count_watchers(const struct rpc_call *call);
/* Returns the user of such a stream, or nothing. A proxy has several on one connection. */
struct bytes watch_user(const struct rpc_call *call);

/* Sends the progress notifications that are due. Call it on the main loop about ten
 * times per progress interval. */
void watches_tick(struct services *services);

#endif
