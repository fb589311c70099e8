/* Declares `chorad certs`. */
#ifndef CHORAD_CMD_CERTS_H
#define CHORAD_CMD_CERTS_H

#include "cmd/cli.h"

/* Returns an `enum exit_code`. */
int certs_run(const struct options *options);
int certs_renew_run(const struct options *options);
int certs_client_run(const struct options *options);

/* Validates --days. */
int certs_lifetime(const struct options *options, int64_t *lifetime_s,
                   struct errmsg *msg);

/* Calls pki_read_client_ca, and prints a note if some hosts may not have that CA yet. */
struct tls_pair;
int certs_read_client_ca(const char *dir, struct tls_pair *ca,
                         struct errmsg *msg);

#endif
