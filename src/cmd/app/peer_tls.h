/* Sets up the certificates and trusted CAs for incoming and outgoing peer
 * connections. */
#ifndef CHORAD_APP_PEER_TLS_H
#define CHORAD_APP_PEER_TLS_H

#include "certificates.h"

/* Reads and checks all files, and makes those of --peer-auto-tls. NULL in *out
 * when neither a URL nor a flag asks for TLS between members. ERR_* with etcd's
 * text; *stage is what etcd says has failed. Blocks for the disk. */
int peer_tls_open(const struct config *config, struct certificates **out,
                  const char **stage, struct errmsg *msg);

#endif
