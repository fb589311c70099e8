/* Manages the certificates for client or peer connections. They are validated
 * before startup and reloaded when their files change. client_tls.c and
 * peer_tls.c hold what differs between the two. */
#ifndef CHORAD_SERVER_CERTIFICATES_H
#define CHORAD_SERVER_CERTIFICATES_H

#include "chorad/config.h"
#include "chorad/tls.h"

#include <uv.h>

struct certificates;

/* The log messages and flag names for either client or peer certificates. */
struct certificates_kind {
    const char *folder;    /* of --auto-tls, below fixtures */
    bool covers_http_urls; /* --auto-tls also names --listen-client-http-urls */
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

/* Creates *out, and generates the --auto-tls files for the hosts of `listen_urls`.
 * Loads no certificates yet. The arguments are borrowed until certificates_close,
 * which the caller must call even after an error. */
int certificates_prepare(const struct certificates_kind *kind,
                         const struct config *config,
                         const struct config_tls *tls,
                         const struct url_list *listen_urls,
                         struct certificates **out, struct errmsg *msg);
/* Returns the TLS settings, for the caller to complete before certificates_open. */
struct tls_settings *certificates_settings(struct certificates *certificates);
/* Returns whether --auto-tls generated the certificates. */
bool certificates_are_auto(const struct certificates *certificates);
/* Reads and validates all files. Blocks on disk I/O. */
int certificates_open(struct certificates *certificates, struct errmsg *msg);

/* The functions below accept NULL, which means no certificates. */

/* Returns the TLS context, which the certificates own, or NULL if they are not open. */
struct tls *certificates_tls(struct certificates *certificates);

/* Starts to check the files for changes every few seconds, on a libuv worker. */
void certificates_watch(struct certificates *certificates, uv_loop_t *loop);
/* Starts a check now. Requires certificates_watch. */
void certificates_poll(struct certificates *certificates);
/* Stops the periodic checks. */
void certificates_unwatch(struct certificates *certificates);

/* Frees the certificates, after the loop has exited. */
void certificates_close(struct certificates *certificates);

#endif
