/* Opens the client, metrics and console listeners. If a plain URL and a TLS URL
 * of one flag have the same address, they share a socket, and each connection's
 * first byte selects TLS or plain text. */
#include "client_ports.h"

#include "chorad/base/log.h"
#include "chorad/base/mem.h"
#include "listen.h"
#include "server/settings/settings.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A connection is closed if its first bytes, which select the protocol, or its
 * TLS handshake take longer than these timeouts. */
#define FIRST_BYTES_MS 120000
#define HANDSHAKE_MS 10000

enum traffic {
    TRAFFIC_ALL,
    TRAFFIC_RPC,
    TRAFFIC_HTTP,
    TRAFFIC_METRICS,
    TRAFFIC_CONSOLE,
    TRAFFICS
};

/* The protocols that the sockets for one kind of traffic serve. */
struct speech {
    const struct connection_protocol *plain;
    void *plain_arg;
    struct connection_tls tls;
    /* Selects TLS or plain text by the first byte. */
    struct connection_choice either;
};

/* A listening socket. A plain URL and a TLS URL with the same address share
 * one. */
struct port {
    struct client_ports *ports;
    struct speech *speech;
    const struct url *url; /* the first URL with this address */
    uint16_t bound_port;
    bool plain;
    bool secure;
};

struct client_ports {
    struct url health_url;
    struct client_ports_config config;
    struct connection_choice rpc_or_http;
    struct http2_config http; /* HTTP/2 without gRPC */
    struct http2_config metrics;
    struct http2_config console;
    struct speech speeches[TRAFFICS];
    struct port *list;
    size_t n;
};

/* ---- protocols ---- */

static struct http2_config http2_alone(const struct client_ports_config *config,
                                       struct http_service *service)
{
    struct rpc_config rpc = settings_for_rpc(config->config);

    return (struct http2_config){
        .handler = &http2_exchanges,
        .max_concurrent_streams = rpc.max_concurrent_streams,
        .keepalive_min_ms = rpc.keepalive_min_ms,
        .arg = service,
    };
}

static void set_speech(struct client_ports *ports, enum traffic traffic,
                       struct http2_config *http2, struct http_service *http)
{
    /* A TLS handshake record begins with this byte (RFC 8446, 5.1). */
    static const uint8_t handshake[] = {22};
    struct speech *speech = &ports->speeches[traffic];
    bool calls_alone = traffic == TRAFFIC_RPC;

    speech->plain = calls_alone ? &http2_protocol : &http1_protocol;
    speech->plain_arg = calls_alone ? (void *)http2 : (void *)http;
    speech->tls = (struct connection_tls){
        .tls = ports->config.tls,
        .wait_ms = HANDSHAKE_MS,
        .http2 = &http2_protocol,
        .http2_arg = http2,
        .other = speech->plain,
        .other_arg = speech->plain_arg,
        .refuses_weak = !calls_alone,
        .names_user = ports->config.config->client_tls.client_cert_auth,
        .check = ports->config.check,
    };
    if (traffic == TRAFFIC_ALL) {
        speech->plain = &connection_by_first_bytes;
        speech->plain_arg = &ports->rpc_or_http;
    }
    speech->either = (struct connection_choice){
        .first = bytes_of(handshake, sizeof(handshake)),
        .wait_ms = FIRST_BYTES_MS,
        .match = &connection_by_handshake,
        .match_arg = &speech->tls,
        .other = speech->plain,
        .other_arg = speech->plain_arg,
    };
}

struct client_ports *client_ports_new(const struct client_ports_config *config)
{
    /* No HTTP/1 request begins with the HTTP/2 preface (RFC 9113, 3.4). */
    static const char preface[] = "PRI * HTTP/2";
    struct client_ports *ports = mem_zalloc(sizeof(*ports));
    const struct config *c = config->config;
    struct http_service *client = routes_service(config->routes, ROUTES_CLIENT);
    struct http_service *metrics =
        routes_service(config->routes, ROUTES_METRICS);

    ports->config = *config;
    ports->list =
        mem_zalloc((c->listen_client_urls.n + c->listen_client_http_urls.n +
                    c->listen_metrics_urls.n + c->listen_console_urls.n + 1) *
                   sizeof(ports->list[0]));
    ports->rpc_or_http = (struct connection_choice){
        .first = bytes_of(preface, sizeof(preface) - 1),
        .wait_ms = FIRST_BYTES_MS,
        .match = &http2_protocol,
        .match_arg = rpc_http2(config->rpc),
        .other = &http1_protocol,
        .other_arg = client,
    };
    ports->http = http2_alone(config, client);
    ports->metrics = http2_alone(config, metrics);
    set_speech(ports, TRAFFIC_ALL, rpc_http2(config->rpc), client);
    set_speech(ports, TRAFFIC_RPC, rpc_http2(config->rpc), client);
    set_speech(ports, TRAFFIC_HTTP, &ports->http, client);
    set_speech(ports, TRAFFIC_METRICS, &ports->metrics, metrics);
    if (config->console != NULL) {
        struct http_service *console = console_service(config->console);

        ports->console = http2_alone(config, console);
        set_speech(ports, TRAFFIC_CONSOLE, &ports->console, console);
    }
    return ports;
}

void client_ports_free(struct client_ports *ports)
{
    if (ports == NULL)
        return;
    url_close(&ports->health_url);
    free(ports->list);
    free(ports);
}

/* ---- sockets -------------------------------------------------------------- */

static bool is_same_address(const struct url *a, const struct url *b)
{
    return url_is_unix(a) == url_is_unix(b) && a->port == b->port &&
           strcmp(a->host, b->host) == 0;
}

int client_ports_check(const struct config *config, struct errmsg *msg)
{
    const struct url_list *all = &config->listen_client_urls;
    const struct url_list *http = &config->listen_client_http_urls;

    for (size_t i = 0; i < all->n; i++)
        for (size_t j = 0; j < http->n; j++)
            if (is_same_address(&all->items[i], &http->items[j]))
                return err_set(msg, ERR_INVALID,
                               "cannot bind both --listen-client-urls and "
                               "--listen-client-http-urls on the same url %s",
                               http->items[j].text);
    return 0;
}

/* Health checks and scrapes must succeed while clients hold all other connections. */
static enum connection_kind kind_of_port(const struct port *port)
{
    return port->speech == &port->ports->speeches[TRAFFIC_METRICS]
               ? CONNECTION_HEALTH_CHECK
               : CONNECTION_CLIENT;
}

static void take_client(void *arg, int fd)
{
    const struct port *port = arg;
    struct speech *speech = port->speech;
    struct shards *shards = port->ports->config.shards;
    const struct connection_protocol *protocol = speech->plain;
    void *protocol_arg = speech->plain_arg;

    if (port->secure && port->plain) {
        protocol = &connection_by_first_bytes;
        protocol_arg = &speech->either;
    } else if (port->secure) {
        protocol = &connection_by_handshake;
        protocol_arg = &speech->tls;
    }
    shards_take_as(shards, kind_of_port(port), fd, protocol, protocol_arg);
}

static bool has_full_shards(void *arg)
{
    const struct port *port = arg;
    const struct shards *shards = port->ports->config.shards;

    return shards_are_full(shards, kind_of_port(port)) ||
           (port->secure &&
            shards_have_handshake_backlog(shards, &port->speech->tls));
}

static struct port *find_port(struct client_ports *ports, const struct url *url,
                              const struct speech *speech)
{
    for (size_t i = 0; i < ports->n; i++)
        if (ports->list[i].speech == speech &&
            is_same_address(ports->list[i].url, url))
            return &ports->list[i];
    return NULL;
}

/* The loop accepts no connections during this setup, so both URLs of a shared
 * socket are recorded before its first connection is accepted. */
static int listen_on_url(struct client_ports *ports,
                         struct listeners *listeners, const struct url *url,
                         enum traffic traffic, struct errmsg *msg)
{
    struct speech *speech = &ports->speeches[traffic];
    struct port *port = find_port(ports, url, speech);

    if (port == NULL) {
        struct listener_target target = {.take = take_client,
                                         .is_full = has_full_shards};
        int err;

        port = &ports->list[ports->n];
        *port = (struct port){.ports = ports, .speech = speech, .url = url};
        target.arg = port;
        err = listeners_add(listeners, url->text, &target, msg);
        if (err < 0)
            return err;
        port->bound_port = listeners_last_port(listeners);
        ports->n++;
    }
    port->secure = port->secure || url_has_tls(url);
    port->plain = port->plain || !url_has_tls(url);
    return 0;
}

static int listen_on_urls(struct client_ports *ports,
                          struct listeners *listeners,
                          const struct url_list *urls, enum traffic traffic,
                          struct errmsg *msg)
{
    static const char *const names[] = {"grpc+http", "grpc", "http", "metrics",
                                        "console"};

    for (size_t i = 0; i < urls->n; i++) {
        const struct url *url = &urls->items[i];
        int err = listen_on_url(ports, listeners, url, traffic, msg);
        char *address;

        if (err < 0)
            return err;
        address = server_bound_url(
            url, find_port(ports, url, &ports->speeches[traffic])->bound_port);
        if (url_has_tls(url))
            log_info("serving client traffic securely",
                     LOG_STR("traffic", names[traffic]),
                     LOG_STR("address", address));
        else
            log_info("serving client traffic insecurely; this is strongly "
                     "discouraged!",
                     LOG_STR("traffic", names[traffic]),
                     LOG_STR("address", address));
        free(address);
    }
    return 0;
}

/* Opens the Unix socket on which docker/healthcheck requests /readyz, whatever
 * the member's ports, TLS and authentication are. Containers can share
 * /dev/shm, so the socket's name includes the inode of the container's mount
 * namespace. The script uses etcdctl if the socket is missing. */
static void listen_for_health_check(struct client_ports *ports,
                                    struct listeners *listeners)
{
    struct stat mounts;
    struct errmsg ignored;
    char text[64];

    if (stat("/proc/self/ns/mnt", &mounts) != 0)
        return;
    (void)snprintf(text, sizeof(text), "unix:///dev/shm/chorad-%ju",
                   (uintmax_t)mounts.st_ino);
    /* Only PID 1 or its child replaces an existing socket, so that a server
     * started by "docker exec" does not take the main server's socket. */
    if (url_parse(&ports->health_url, text, &ignored) == 0 &&
        (getpid() == 1 || getppid() == 1 ||
         access(ports->health_url.host, F_OK) != 0) &&
        listen_on_url(ports, listeners, &ports->health_url, TRAFFIC_METRICS,
                      &ignored) == 0)
        /* The health check runs as root, which may lack CAP_DAC_OVERRIDE and
         * then needs write permission on the socket. */
        (void)chmod(ports->health_url.host, 0666);
}

int client_ports_listen(struct client_ports *ports, struct listeners *listeners,
                        struct errmsg *msg)
{
    const struct config *c = ports->config.config;
    bool split = c->listen_client_http_urls.n > 0;
    int err = listen_on_urls(ports, listeners, &c->listen_client_urls,
                             split ? TRAFFIC_RPC : TRAFFIC_ALL, msg);

    if (err == 0)
        err = listen_on_urls(ports, listeners, &c->listen_client_http_urls,
                             TRAFFIC_HTTP, msg);
    if (err == 0)
        err = listen_on_urls(ports, listeners, &c->listen_metrics_urls,
                             TRAFFIC_METRICS, msg);
    if (err == 0)
        err = listen_on_urls(ports, listeners, &c->listen_console_urls,
                             TRAFFIC_CONSOLE, msg);
    if (err == 0 && c->in_image)
        listen_for_health_check(ports, listeners);
    return err;
}
