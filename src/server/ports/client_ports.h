/* Maps the client URLs to sockets and to the protocols served on each. */
#ifndef CHORAD_SERVER_CLIENT_PORTS_H
#define CHORAD_SERVER_CLIENT_PORTS_H

#include "chorad/config.h"
#include "chorad/console.h"
#include "chorad/grpc.h"
#include "chorad/listener.h"
#include "chorad/routes.h"
#include "chorad/tls.h"

struct client_ports;

/* Everything that this points to must outlive the ports. */
struct client_ports_config {
    const struct config *config;
    struct shards *shards;
    struct rpc_server *rpc;
    struct routes *routes;
    struct console *console;               /* NULL: no console URL */
    struct tls *tls;                       /* NULL: no URL has TLS */
    const struct certificate_check *check; /* NULL: there is no node */
};

/* Checks that the URLs are compatible with each other. ERR_INVALID with etcd's
 * message. */
int client_ports_check(const struct config *config, struct errmsg *msg);

struct client_ports *client_ports_new(const struct client_ports_config *config);
/* Listens on all URLs for clients, for metrics and for the console. */
int client_ports_listen(struct client_ports *ports, struct listeners *listeners,
                        struct errmsg *msg);
/* Frees the ports, after shards_close. */
void client_ports_free(struct client_ports *ports);

#endif
