/* Asks the other members whether the cluster lists this member's peer URL. */
#ifndef CHORAD_CMD_RESIZE_OWN_STATE_H
#define CHORAD_CMD_RESIZE_OWN_STATE_H

#include "chorad/cluster.h"
#include "chorad/config.h"

struct own_state {
    enum {
        OWN_STATE_UNKNOWN, /* no member of a running cluster responds */
        OWN_STATE_NONE,
        OWN_STATE_UNUSED, /* listed, but no member has started there */
        OWN_STATE_USED,
    } state;
    bool is_current; /* a linearizable read preceded the response */
    struct cluster_list members;
    const struct cluster_member *self; /* in `members`, or NULL */
};

/* Asks the members of --initial-cluster. Fails only if the TLS files are unusable. The
 * caller closes own->members. */
int own_state_ask(const struct config *config, struct own_state *own,
                  struct errmsg *msg);

#endif
