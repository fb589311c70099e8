/* Sets up the certificates and trusted CAs for incoming and outgoing peer
 * connections. */
#ifndef CHORAD_SERVER_PEER_TLS_H
#define CHORAD_SERVER_PEER_TLS_H

#include "certificates.h"

/* Generates the --peer-auto-tls files, and reads and validates all files. *out is
 * NULL if no URL or flag requires peer TLS. On failure, `msg` has etcd's error and
 * *stage has etcd's log message for the failed step. Blocks on disk I/O. */
int peer_tls_open(const struct config *config, struct certificates **out,
                  const char **stage, struct errmsg *msg);

#endif
