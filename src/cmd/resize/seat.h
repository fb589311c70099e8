/* Asks the other members whether the cluster lists this member's peer URL. */
#ifndef CHORAD_CMD_RESIZE_SEAT_H
#define CHORAD_CMD_RESIZE_SEAT_H

#include "chorad/cluster.h"
#include "chorad/config.h"

struct seat {
    enum {
        SEAT_UNKNOWN, /* no member of a running cluster responds */
        SEAT_NONE,
        SEAT_UNUSED, /* listed, but no member has started there */
        SEAT_USED,
    } state;
    bool is_current; /* a linearizable read preceded the response */
    struct cluster_list members;
    const struct cluster_member *self; /* in `members`, or NULL */
};

/* Asks the members of --initial-cluster. Fails only if the TLS files are unusable. The
 * caller closes seat->members. */
int seat_ask(const struct config *config, struct seat *seat,
             struct errmsg *msg);

#endif
