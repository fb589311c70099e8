/* Resolves names and addresses without blocking the loop.
 *
 * Each name has at most one query in flight, on its own thread, and all callers
 * share it. A name that the DNS server does not respond for therefore delays no
 * other name. A query continues after its callers have given up, and its result is
 * kept for the next caller. Closing the resolver does not wait for queries. */
#ifndef CHORAD_PEER_RESOLVER_H
#define CHORAD_PEER_RESOLVER_H

#include "chorad/base/list.h"
#include "dns.h"

struct net;

struct resolver {
    struct net *net;
    struct list entries; /* least recently used first */
    size_t count;
    unsigned running;
};

/* What is known about one name or address. */
struct resolved {
    enum dns_status status; /* of the last query */
    uint64_t status_ms;     /* when that query finished, in loop time */
    /* The last records found. DNS_FAILED keeps them, DNS_NOT_FOUND clears them. */
    struct tls_list records;
    uint64_t records_ms;
};

/* Embedded in the caller; zeroed except for `done` before its first use. */
struct resolver_wait {
    /* Called once, from the loop. `result` is borrowed. */
    void (*done)(struct resolver_wait *wait, const struct resolved *result);
    struct list link;
    bool waiting;
};

void resolver_open(struct resolver *resolver, struct net *net);
/* Discards the results of the queries in flight. No caller may be waiting. */
void resolver_close(struct resolver *resolver);

/* Returns the cached result, borrowed until the next call, or NULL if there is
 * none. */
const struct resolved *resolver_cached(const struct resolver *resolver,
                                       enum dns_kind kind, const char *subject);
/* Starts a query, or joins the one in flight. */
void resolver_ask(struct resolver *resolver, struct resolver_wait *wait,
                  enum dns_kind kind, const char *subject);
/* Starts a query for the cache, unless one is in flight. Cached results stay valid. */
void resolver_refresh(struct resolver *resolver, enum dns_kind kind,
                      const char *subject);
/* `done` is not called. Has no effect on a caller that is not waiting. */
void resolver_cancel(struct resolver_wait *wait);

/* The reason for a failed query, in the words of Go's resolver. */
const char *resolver_error(enum dns_status status);

#endif
