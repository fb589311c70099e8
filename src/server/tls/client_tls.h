/* Sets up the server certificate and trusted CAs for client connections. */
#ifndef CHORAD_SERVER_CLIENT_TLS_H
#define CHORAD_SERVER_CLIENT_TLS_H

#include "certificates.h"

/* Generates the --auto-tls files, and reads and validates all files. *out is NULL if
 * no client URL uses TLS. On failure, `msg` has etcd's error and *stage has etcd's
 * log message for the failed step. Blocks on disk I/O. */
int client_tls_open(const struct config *config, struct certificates **out,
                    const char **stage, struct errmsg *msg);

#endif
