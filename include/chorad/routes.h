/* Serves the HTTP endpoints other than gRPC: /health, /livez, /readyz,
 * /version, /metrics and related paths. Requests arrive on the shards'
 * connections; state that the loop owns is read by a job on the loop. */
#ifndef CHORAD_ROUTES_H
#define CHORAD_ROUTES_H

#include "chorad/gateway.h"
#include "chorad/http.h"
#include "chorad/node.h"

#include <stddef.h>

struct routes;

struct routes_config {
    struct node *node; /* outlives the routes */
    /* Instead of `node`: why there is none. Only /livez and /metrics succeed. The text
     * must not need JSON escapes. */
    const char *unavailable;
    struct shards *shards; /* whose connections ask; not started yet */
    /* --cors and --host-whitelist: none or "*" is any. Borrowed. */
    const char *const *cors;
    size_t n_cors;
    const char *const *hosts;
    size_t n_hosts;
};

/* Which set of paths is served. */
enum routes_surface {
    ROUTES_CLIENT,  /* everything, with CORS headers */
    ROUTES_METRICS, /* /metrics, /health, /livez and /readyz only */
    ROUTES_SURFACES
};

/* The JSON gateway, for the surface of clients; before shards_start. Without it
 * its paths aren't there. Outlives the connections. */
void routes_set_gateway(struct routes *routes, struct gateway *gateway);

/* The loop. Registers the process's own metrics as well. Never fails but for
 * lack of memory, which ends the process. */
struct routes *routes_open(const struct routes_config *config);

/* For the connections of that surface; lives with the routes. */
struct http_service *routes_service(struct routes *routes,
                                    enum routes_surface surface);

/* Waits until nothing is asked on the loop any more: later requests are
 * refused. Neither the loop nor a shard: both have to be running. */
void routes_stop(struct routes *routes);

/* The loop, after routes_stop and shards_close. */
void routes_close(struct routes *routes);

#endif
