/* States when a client's auth token is valid, sets the times that keep it valid, and names the
 * files that implement each part.
 *
 * A JWT is signed by the member that served the login. It is valid at every member until it
 * expires, and no member stores it. It cannot be revoked, but it fails the permission checks
 * once the auth revision has changed.
 *
 * A simple token is issued by a Raft entry, and each member keeps its digest. Its rules are:
 *
 *   1. It is valid at every member until it has been idle at all of them for its TTL. A use at
 *      one member reaches the others through their pulls, and survives a restart in a file.
 *   2. An open call uses its token, because the client needs it again after a failover.
 *   3. A member refuses an unknown token only after it has applied the entry that would have
 *      issued it, and has pulled once more from the others.
 *   4. Deleting its user, changing the password or disabling auth revokes it for good. No
 *      other change of users or roles outdates it.
 *
 *   api/services/auth/authenticate.c  serves the login.
 *   api/services/call/identity.c      finds a call's user by its token or certificate.
 *   api/services/call/tokens.c        renews the tokens of open calls, and awaits unknown ones.
 *   node/tokens.h                     pulls and saves tokens, and hashes a login's entry.
 *   state/auth/tokens.h               issues, finds and revokes tokens of both types.
 *   chorad/token_lists.h              merges pulled and saved tokens without reviving any. */
#ifndef CHORAD_TOKEN_RULES_H
#define CHORAD_TOKEN_RULES_H

#include "chorad/auth.h"
#include "chorad/base/units.h"

/* Rule 1: returns the time between two pulls from a member, and between two saves. A member
 * that fails takes the uses of at most this time with it. */
static inline uint64_t tokens_interval_ns(const struct auth *auth)
{
    uint64_t interval_ns = auth_token_ttl_ns(auth) / 8;

    return interval_ns < NS_PER_S ? interval_ns : NS_PER_S;
}

/* Rule 2: returns the time between two renewals by an open call; 0 without simple tokens. */
static inline uint64_t tokens_renewal_interval_ns(const struct auth *auth)
{
    return auth_token_ttl_ns(auth) / 4;
}

/* Rule 3: a call waits at most this long for the pulls, and does not wait for a member that
 * has not responded for TOKEN_SILENT_NS. */
#define TOKEN_WAIT_NS (3 * NS_PER_S)
#define TOKEN_SILENT_NS (500 * NS_PER_MS)

/* Rule 4: returns whether a change of any user or role outdates this member's tokens. */
static inline bool tokens_bind_auth_revision(const struct auth *auth)
{
    return auth_signs(auth);
}

#endif
