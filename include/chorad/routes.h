/* Serves the HTTP endpoints other than gRPC: /health, /livez, /readyz,
 * /version, /metrics and related paths. Requests arrive on the shards'
 * connections; state that the loop owns is read by a job on the loop. */
#ifndef CHORAD_ROUTES_H
#define CHORAD_ROUTES_H

#include "chorad/gateway.h"
#include "chorad/http.h"
#include "chorad/module_flags.h"
#include "chorad/node.h"

#include <stddef.h>

struct routes;

struct routes_config {
    struct module_flags flags;
    struct node *node; /* outlives the routes */
    /* Instead of `node`: why there is none. Only /livez and /metrics succeed. The text
     * must not need JSON escapes. */
    const char *unavailable;
    struct shards *shards; /* deliver the requests; not started yet */
};

/* Which set of paths is served. */
enum routes_surface {
    ROUTES_CLIENT,  /* everything, with CORS headers */
    ROUTES_METRICS, /* /metrics, /health, /livez and /readyz only */
    ROUTES_SURFACES
};

/* Serves the JSON gateway on ROUTES_CLIENT; otherwise its paths return 404. Call it
 * before shards_start. The gateway must outlive the connections. */
void routes_set_gateway(struct routes *routes, struct gateway *gateway);

/* Creates the routes and registers the process metrics. Main loop only. Cannot fail,
 * except that running out of memory terminates the process. */
struct routes *routes_open(const struct routes_config *config);

/* Returns the HTTP service for that surface. The routes own it. */
struct http_service *routes_service(struct routes *routes,
                                    enum routes_surface surface);

/* Waits for the pending loop jobs, and refuses later ones. The main loop and the
 * shards must keep running, so call it on another thread. */
void routes_stop(struct routes *routes);

/* Frees the routes. Main loop only, after routes_stop and shards_close. */
void routes_close(struct routes *routes);

#endif
