/* Rejects requests that another site's page could have made a browser send.
 * Performs no I/O. */
#ifndef CHORAD_CONSOLE_GUARD_H
#define CHORAD_CONSOLE_GUARD_H

#include "chorad/base/url.h"

#include <stdbool.h>
#include <stddef.h>

/* The request line and headers; "" for a missing header. */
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
    unsigned status; /* 0: accepted */
    int grpc_code;
    const char *why;
};

struct guard_refusal guard_check(const struct guard_request *request,
                                 const struct guard_names *names);

/* Returns whether the host is an IP address, localhost or one of the names.
 * Rejecting other hosts prevents DNS rebinding. */
bool guard_knows_host(const char *host, const struct guard_names *names);

/* Returns whether the path is a read-only /v3/ method, for --console-read-only. */
bool guard_only_reads(const char *path);

#endif
