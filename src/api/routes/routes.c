/* Dispatches each HTTP path to its handler, and opens and closes the routes. */
#include "internal.h"

#include "chorad/base/check.h"
#include "health.h"
#include "metrics_page.h"

#include <stdlib.h>
#include <string.h>

static void livez(struct http_exchange *x)
{
    health_run_probes(x, PROBE_LIVEZ);
}

static void readyz(struct http_exchange *x)
{
    health_run_probes(x, PROBE_READYZ);
}

/* As in etcd, /metrics accepts any HTTP method, and the other paths in this
 * table only GET. */
static const struct route {
    const char *path;
    bool client_only;
    bool any_method; /* false: GET only */
    bool needs_node;
    void (*run)(struct http_exchange *x);
} route_table[] = {
    {"/health", false, false, false, health_run},
    {"/livez", false, false, false, livez},
    {"/readyz", false, false, false, readyz},
    {"/metrics", false, true, false, metrics_page_run},
    {"/version", true, false, true, info_version},
    {"/debug/vars", true, false, true, info_vars},
};

/* Returns the route for the request's path, or NULL. A metrics port has only
 * the monitoring paths. */
static const struct route *find_route(const struct http_exchange *x)
{
    const char *path = http_path(x);
    enum probe_type type;
    enum probe probe;

    /* The path of a single check uses the route of its probe type. */
    if (probe_parse_path(path, &type, &probe))
        path = type == PROBE_LIVEZ ? "/livez" : "/readyz";
    for (size_t i = 0; i < sizeof(route_table) / sizeof(route_table[0]); i++)
        if (strcmp(path, route_table[i].path) == 0)
            return route_table[i].client_only &&
                           surface_of(x)->which != ROUTES_CLIENT
                       ? NULL
                       : &route_table[i];
    return NULL;
}

/* The response to a WebSocket upgrade needs no CORS headers. */
static void pass_to_gateway(struct http_exchange *x)
{
    if (!access_check_gateway(x))
        return;
    if (!http_wants_upgrade(x))
        access_admit_origin(x);
    http_hand_over(x, gateway_service(surface_of(x)->routes->gateway));
}

static void route_request(struct http_exchange *x)
{
    bool is_client = surface_of(x)->which == ROUTES_CLIENT;
    bool has_gateway = is_client && surface_of(x)->routes->gateway != NULL;
    const char *unavailable = surface_of(x)->routes->config.unavailable;
    const struct route *route = find_route(x);
    struct reply reply = {.status = 200};

    if (is_client && !access_check(x))
        return;
    /* OPTIONS is a browser's CORS preflight request, which needs only the
     * response headers. */
    if (is_client && strcmp(http_method(x), "OPTIONS") == 0) {
        reply_send(x, &reply);
        return;
    }
    if (redirect_to_canonical_path(x, has_gateway))
        return;
    if (has_gateway && gateway_owns(http_path(x))) {
        pass_to_gateway(x);
    } else if (route == NULL) {
        reply_not_found(&reply);
        reply_send(x, &reply);
    } else if (!route->any_method && strcmp(http_method(x), "GET") != 0) {
        reply.allow = "GET";
        reply_error(&reply, 405, "Method Not Allowed");
        reply_send(x, &reply);
    } else if (route->needs_node && unavailable != NULL) {
        reply_error(&reply, 503, unavailable);
        reply_send(x, &reply);
    } else {
        route->run(x);
    }
}

static const struct http_handler handler = {.on_request = route_request,
                                            .on_closed = route_job_forget};

/* ---- lifecycle ---- */

struct routes *routes_open(const struct routes_config *config)
{
    struct routes *routes = mem_zalloc(sizeof(*routes));
    int err;

    routes->config = *config;
    for (int i = 0; i < ROUTES_SURFACES; i++) {
        struct surface *surface = &routes->surfaces[i];

        surface->routes = routes;
        surface->which = (enum routes_surface)i;
        surface->service = (struct http_service){&handler, surface};
    }
    routes->shards_n = shards_n(config->shards);
    /* Each shard caches its own metrics page, so the cache needs no lock. */
    routes->pages = mem_zalloc(routes->shards_n * sizeof(routes->pages[0]));
    err = pthread_mutex_init(&routes->lock, NULL);
    CHECK(err == 0);
    err = pthread_cond_init(&routes->returned, NULL);
    CHECK(err == 0);
    /* One reader is enough, because route jobs read only on the main loop. */
    if (config->node != NULL)
        err = mvcc_reader_open(node_mvcc(config->node), &routes->reader);
    CHECK(err == 0);
    metrics_page_open();
    health_metrics_open();
    return routes;
}

void routes_set_gateway(struct routes *routes, struct gateway *gateway)
{
    routes->gateway = gateway;
}

struct http_service *routes_service(struct routes *routes,
                                    enum routes_surface surface)
{
    return &routes->surfaces[surface].service;
}

/* Pending jobs point to the routes, which must therefore outlive them. */
void routes_stop(struct routes *routes)
{
    pthread_mutex_lock(&routes->lock);
    routes->stopping = true;
    while (routes->away > 0)
        pthread_cond_wait(&routes->returned, &routes->lock);
    pthread_mutex_unlock(&routes->lock);
}

void routes_close(struct routes *routes)
{
    for (unsigned i = 0; i < routes->shards_n; i++)
        shared_unref(routes->pages[i].text);
    free(routes->pages);
    if (routes->reader != NULL)
        mvcc_reader_close(routes->reader);
    (void)pthread_cond_destroy(&routes->returned);
    (void)pthread_mutex_destroy(&routes->lock);
    free(routes);
}
