/* Declares what the "chorad certs" commands share. */
#ifndef CHORAD_CERTS_INTERNAL_H
#define CHORAD_CERTS_INTERNAL_H

#include "cmd/certs.h"

/* Validates --days. */
int certs_lifetime(const struct options *options, int64_t *lifetime_s,
                   struct errmsg *msg);

/* Returns whether DIR/NAME.EXTENSION exists. */
bool certs_has_file(const char *dir, const char *name, const char *extension);

#endif
