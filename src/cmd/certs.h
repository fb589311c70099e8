/* Declares `chorad certs`. */
#ifndef CHORAD_CMD_CERTS_H
#define CHORAD_CMD_CERTS_H

#include "cmd/cli.h"

extern const struct command certs_command;
extern const struct command certs_renew_command;
extern const struct command certs_client_command;

/* --gateway, for a command that issues a client's certificate. */
extern const struct flag certs_gateway_flag[];
#define CERTS_GATEWAY_FLAG(options, field)                                     \
    FLAGS_SHARED(certs_gateway_flag, bool, options, field)

/* Validates --days. */
int certs_lifetime(uint64_t days, int64_t *lifetime_s, struct errmsg *msg);

/* Calls pki_read_client_ca, and prints a note if some hosts may not have that CA yet. */
struct tls_pair;
int certs_read_client_ca(const char *dir, struct tls_pair *ca,
                         struct errmsg *msg);

#endif
