/* Rejects requests that another site's page could have made a browser send.
 * Performs no I/O. */
#ifndef CHORAD_CONSOLE_GUARD_H
#define CHORAD_CONSOLE_GUARD_H

#include "chorad/base/url.h"

#include <stdbool.h>
#include <stddef.h>

/* What a request says of itself; "" for what isn't there. */
struct guard_request {
    const char *method;
    const char *path;
    const char *host;
    const char *origin;
    const char *site; /* sec-fetch-site */
    const char *mode; /* sec-fetch-mode */
    const char *content_type;
};

/* Names under which a browser may call this member; see struct console_config.
 */
struct guard_names {
    const struct url_list *const *urls;
    const char *const *hosts;
    size_t n_hosts;
};

struct guard_refusal {
    unsigned status; /* 0: let in */
    int grpc_code;
    const char *why;
};

struct guard_refusal guard_check(const struct guard_request *request,
                                 const struct guard_names *names);

/* The host is an address, localhost or one of the names: no foreign page can
 * have its own name resolve to this machine and then read what it gets. */
bool guard_knows_host(const char *host, const struct guard_names *names);

/* A path below /v3/ that changes nothing, for a console that may only read. */
bool guard_only_reads(const char *path);

#endif
