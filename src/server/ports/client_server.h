/* Assembles the servers for the client, metrics and console ports. */
#ifndef CHORAD_SERVER_CLIENT_SERVER_H
#define CHORAD_SERVER_CLIENT_SERVER_H

#include "chorad/services.h"
#include "client_certificates.h"
#include "client_ports.h"

struct client_server {
    /* Set by the caller; all of it outlives the server. */
    const struct config *config;
    struct tls *tls; /* NULL: no URL has TLS */
    struct node *node;
    struct services *services;
    const char *unavailable; /* if those two are NULL, the reason */

    struct shards *shards;
    struct rpc_server *rpc;
    struct routes *routes;
    struct gateway *gateway;                  /* NULL: disabled */
    struct console *console;                  /* NULL: no console URL */
    struct client_certificates *certificates; /* NULL: there is no node */
    struct client_ports *ports;
};

/* Starts the threads. Follow it with client_ports_listen. */
void client_server_open(struct client_server *server);
/* Waits for calls in flight and for the threads. The node's loop must keep running, so
 * call it on another thread. */
void client_server_stop(struct client_server *server);
/* After client_server_stop. */
void client_server_close(struct client_server *server);

#endif
