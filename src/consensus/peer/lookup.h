/* What the resolver knows of an address that a member connects from, and of the
 * names in its certificate. The resolver may block for long: it is asked by
 * libuv's workers, one question at a time, so that no others wait for it, and
 * its answers are kept for a while. */
#ifndef CHORAD_PEER_LOOKUP_H
#define CHORAD_PEER_LOOKUP_H

#include "chorad/base/list.h"
#include "chorad/tls.h"
#include "net.h"

struct lookups {
    struct net *net;
    struct list entries; /* the one asked for last is last */
    size_t count;
    bool working;
};

/* Embedded in who asks. */
struct lookup {
    /* `found` is lent. Comes once, perhaps from inside of lookup_start. */
    void (*done)(struct lookup *lookup, const struct tls_lookups *found);
    struct list link;
    bool waiting;
};

void lookups_open(struct lookups *all, struct net *net);
/* Nobody may be waiting any more, and the net is closed. */
void lookups_close(struct lookups *all);

/* The names of the address `ip`, and the addresses of those of `names` that
 * aren't patterns, up to the one that is `ip`. */
void lookup_start(struct lookups *all, struct lookup *lookup, const char *ip,
                  const struct tls_list *names);
/* `done` isn't called. */
void lookup_cancel(struct lookup *lookup);

#endif
