/* Refuses revoked client certificates, and exports the expiry of the others. */
#ifndef CHORAD_SERVER_CLIENT_CERTIFICATES_H
#define CHORAD_SERVER_CLIENT_CERTIFICATES_H

#include "chorad/auth.h"
#include "chorad/connection.h"

struct client_certificates;

/* Both arguments must outlive the result. `tls` may be NULL. */
struct client_certificates *client_certificates_open(struct auth *auth,
                                                     struct tls *tls);
/* Call it after shards_close. Accepts NULL. */
void client_certificates_close(struct client_certificates *certificates);

const struct certificate_check *client_certificates_check(
    const struct client_certificates *certificates);

#endif
