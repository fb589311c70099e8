/* Sets up the server certificate and trusted CAs for client connections. */
#ifndef CHORAD_APP_CLIENT_TLS_H
#define CHORAD_APP_CLIENT_TLS_H

#include "certificates.h"

/* Reads and checks all files, and makes those of --auto-tls. NULL in *out when
 * no URL for clients has TLS. ERR_* with etcd's text; *stage is what etcd says
 * has failed. Blocks for the disk. */
int client_tls_open(const struct config *config, struct certificates **out,
                    const char **stage, struct errmsg *msg);

#endif
