/* Enforces --host-whitelist and --cors. */
#include "internal.h"

#include "chorad/auth.h"
#include "host.h"

#include <stdlib.h>
#include <string.h>

static bool in_list(const struct config_strs *list, const char *text)
{
    for (size_t i = 0; i < list->n; i++) {
        if (strcmp(list->items[i], text) == 0)
            return true;
    }
    return false;
}

/* As in etcd, an empty list allows everything. */
static bool is_any(const struct config_strs *list)
{
    return list->n == 0 || in_list(list, "*");
}

/* Guards against DNS rebinding (CVE-2018-5702). A web page can make its own
 * host name resolve to this machine, and then send same-origin requests here.
 * The Host header still names the page's host. With TLS, the browser's
 * certificate check prevents this. */
bool access_check(struct http_exchange *x)
{
    const struct routes_config *config = &surface_of(x)->routes->config;
    struct reply reply = {.is_private = true};
    char *host;
    char *text;
    bool allowed;

    if (is_any(&config->flags.host_whitelist) || http_is_secure(x))
        return true;
    host = host_without_port(http_value(x, "host"));
    allowed = in_list(&config->flags.host_whitelist, host);
    if (!allowed) {
        text = mem_printf("Host %s is not listed in --host-whitelist, which "
                          "guards against DNS rebinding (CVE-2018-5702). Add "
                          "it to the list to serve requests for that name.",
                          host);
        reply_error(&reply, 421, text);
        reply_send(x, &reply);
        free(text);
    }
    free(host);
    return allowed;
}

/* Returns the Access-Control-Allow-Origin value, or NULL. The browser compares
 * it with the page's origin, so it is the matching entry, not the whole
 * list. */
static const char *access_origin(struct http_exchange *x)
{
    const struct routes_config *config = &surface_of(x)->routes->config;
    const char *origin;

    if (is_any(&config->flags.cors))
        return "*";
    origin = http_value(x, "origin");
    return in_list(&config->flags.cors, origin) ? origin : NULL;
}

void access_admit_origin(struct http_exchange *x)
{
    const char *origin = access_origin(x);

    if (origin == NULL)
        return;
    http_add_field(x, "access-control-allow-methods",
                   "POST, GET, OPTIONS, PUT, DELETE");
    http_add_field(x, "access-control-allow-origin", origin);
    http_add_field(x, "access-control-allow-headers",
                   "accept, content-type, authorization");
}

/* As in etcd, a client certificate does not identify a user in a gateway call.
 * With --client-cert-auth and auth enabled, a client whose certificate has a
 * common name therefore gets an error instead of being treated as anonymous. */
bool access_check_gateway(struct http_exchange *x)
{
    struct node *node = surface_of(x)->routes->config.node;
    struct reply reply = {.is_private = true};

    if (node == NULL || connection_common_name(http_connection(x)).len == 0 ||
        !auth_enabled(node_auth(node)))
        return true;
    reply_error(&reply, 400,
                "CommonName of client sending a request against gateway will "
                "be ignored and not used as expected");
    reply_send(x, &reply);
    return false;
}
