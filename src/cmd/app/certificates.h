/* Manages the certificates for client or peer connections. They are validated
 * before startup and reloaded when their files change. client_tls.c and
 * peer_tls.c hold what differs between the two. */
#ifndef CHORAD_APP_CERTIFICATES_H
#define CHORAD_APP_CERTIFICATES_H

#include "chorad/config.h"
#include "chorad/tls.h"

#include <uv.h>

struct certificates;

/* What the two are called, in the log as in flags. */
struct certificates_kind {
    const char *folder; /* of --auto-tls, below fixtures */
    const char *starting;
    const char *ignoring_auto;
    const char *not_renewed;
    const char *reloaded;
    const char *auto_checks_none;
    const char *cert_flag;
    const char *client_cert_flag;
    const char *ca_flag;
    const char *crl_flag;
};

/* Makes the files of --auto-tls, for the hosts of `listen_urls`, but reads none
 * yet. Everything is lent until certificates_close, which *out needs in any
 * case. */
int certificates_prepare(const struct certificates_kind *kind,
                         const struct config *config,
                         const struct config_tls *tls,
                         const struct url_list *listen_urls,
                         struct certificates **out, struct errmsg *msg);
/* What will be read: to be completed before certificates_open. */
struct tls_settings *certificates_settings(struct certificates *certificates);
/* They are those of --auto-tls. */
bool certificates_are_auto(const struct certificates *certificates);
/* Reads and checks all files. Blocks for the disk. */
int certificates_open(struct certificates *certificates, struct errmsg *msg);

/* For all below NULL is fine: there are none. */

/* Lives with the certificates; NULL: they aren't open. */
struct tls *certificates_tls(struct certificates *certificates);

/* Looks at the files every few seconds from now on, on a worker of the loop. */
void certificates_watch(struct certificates *certificates, uv_loop_t *loop);
/* Looks at them now. */
void certificates_poll(struct certificates *certificates);
/* Stops looking. */
void certificates_unwatch(struct certificates *certificates);

/* When the loop has ended. */
void certificates_close(struct certificates *certificates);

#endif
