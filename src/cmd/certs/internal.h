/* Declares what the "chorad certs" commands share. */
#ifndef CHORAD_CERTS_INTERNAL_H
#define CHORAD_CERTS_INTERNAL_H

#include "chorad/tls.h"
#include "cmd/certs.h"

/* Validates --days. */
int certs_lifetime(const struct options *options, int64_t *lifetime_s,
                   struct errmsg *msg);

/* Reads the CA of --ca-dir, of --out or of this host's member. Close it even after an
 * error. */
int certs_read_ca(const struct options *options, struct tls_pair *ca,
                  struct errmsg *msg);

/* Returns whether DIR/NAME.EXTENSION exists. */
bool certs_has_file(const char *dir, const char *name, const char *extension);

#endif
