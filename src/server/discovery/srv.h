/* Looks up and parses DNS SRV records. */
#ifndef CHORAD_SERVER_SRV_H
#define CHORAD_SERVER_SRV_H

#include <stddef.h>
#include <stdint.h>

#include "chorad/base/err.h"

struct srv_target {
    char *host; /* without the dot at its end */
    uint16_t port;
};

/* Zeroed memory is an empty list. */
struct srv_targets {
    struct srv_target *items;
    size_t n;
};

void srv_add(struct srv_targets *targets, const char *host, uint16_t port);
void srv_close(struct srv_targets *targets);

/* Adds the targets of the SRV records in a DNS response. Pure. ERR_MALFORMED if the
 * response is invalid or incomplete. */
int srv_read(const unsigned char *response, size_t len,
             struct srv_targets *targets);

/* Queries the system's name servers; blocks. ERR_NOTFOUND with a message. */
int srv_lookup(const char *name, struct srv_targets *targets,
               struct errmsg *msg);

#endif
