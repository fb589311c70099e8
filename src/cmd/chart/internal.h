/* Declares what the commands of the Helm chart share. */
#ifndef CHORAD_CMD_CHART_INTERNAL_H
#define CHORAD_CMD_CHART_INTERNAL_H

#include "chorad/managed_admin.h"
#include "cmd/chart.h"
#include "cmd/connection.h"

/* ---- retry.c ---- */

struct retry_options {
    const char *timeout;
    struct connection_options connection;
};

extern const struct flag retry_flags[];
#define RETRY_FLAGS(options, field)                                            \
    FLAGS_SHARED(retry_flags, struct retry_options, options, field)

struct retry {
    struct tool_connection connection;
    const char *endpoint; /* of the current attempt */
    struct admin *admin;  /* connected to it; makes each request only once */
    bool
        keeps_endpoint; /* set by an attempt: the next uses the same endpoint */
    struct errmsg msg;
};

/* Repeats `attempt`, at each of --endpoints in turn, until it returns 0 or --timeout
 * expires. ERR_CANCELED and rejected credentials end it at once. ERR_INVALID: bad flags.
 * `retry` starts zeroed, and afterwards holds only the error message. */
int retry_run(struct retry *retry, const struct retry_options *options,
              int (*attempt)(struct retry *retry, void *arg), void *arg);

/* ---- running.c ---- */

/* Returns one of the peer URLs whose host accepts a connection on the first endpoint's port,
 * or NULL. Needs no credentials and no quorum. */
const char *find_running_member(char *const *peer_urls, size_t count,
                                const char *endpoints);

#endif
