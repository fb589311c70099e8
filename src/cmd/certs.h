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

/* Returns the CA's expiry, in seconds since 1970. */
int64_t certs_ca_until_s(const struct tls_pair *ca);
/* Prints a warning if the CA expires before a certificate of it. */
void certs_warn_of_ca_expiry(int64_t ca_until_s, int64_t until_s);

/* Writes each certificate of the PEM text to DIR/ca-N.pem, and removes the files with higher
 * numbers. */
int certs_split_cas(const char *dir, struct bytes bundle, size_t *count,
                    struct errmsg *msg);
/* Explains those files if there are several. */
void certs_print_split_cas(size_t count);

#endif
