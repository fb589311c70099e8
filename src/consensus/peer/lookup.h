/* Checks through DNS that a peer's certificate matches the address it connects
 * from. The certificate's names and the address are resolved concurrently, and the
 * first match admits the peer. A certificate that all members share thus stays
 * usable while the DNS server does not respond for one of its names. */
#ifndef CHORAD_PEER_LOOKUP_H
#define CHORAD_PEER_LOOKUP_H

#include "chorad/base/address.h"
#include "chorad/tls.h"
#include "net.h"

/* Embedded in the caller; zeroed except for `done` before its first use. */
struct lookup {
    /* Called once, possibly from inside lookup_start. `refusal` is NULL for a match,
     * otherwise the reason, which is borrowed. */
    void (*done)(struct lookup *lookup, const char *refusal);

    const struct tls_session *session;
    char ip[ADDRESS_TEXT_MAX];
    struct lookup_query *queries;
    size_t count;
    size_t pending;
    char error[160]; /* of a failed query */
};

/* `session` must stay valid until `done` or lookup_cancel. */
void lookup_start(struct net *net, struct lookup *lookup,
                  const struct tls_session *session, const char *ip);
/* Stops waiting and refuses the peer. Calls `done` before returning. */
void lookup_time_out(struct lookup *lookup);
/* `done` is not called. Has no effect on a lookup that is not running. */
void lookup_cancel(struct lookup *lookup);

#endif
