/* Keeps a long call, such as a watch, from delivering what its caller may no longer read.
 *
 *   open --> permitted --a withdrawal takes what it reads--> suspended --10 s--> ended
 *                ^                                               |
 *                '-------------- the permission returns ---------'
 *
 * A call waits only if a grant can help its caller. Otherwise it is lost, and ends at the
 * next sweep: it has no user, its user is revoked, or its client must log in again.
 *
 * Invariants
 *   1. The call asks access_guard_permits after it has chosen the revisions to send, and
 *      before it sends them. Nothing that was applied after a withdrawal is therefore sent.
 *   2. The caller is identified once. An expired token or a new password changes nothing, but
 *      a token does not pass to a new user of the same name, and ends with a revocation.
 *   3. A check costs one atomic load until the next withdrawal, and one lookup after a
 *      withdrawal from other users.
 *   4. `resume` and `end` run from a timer, never inside a function of this header.
 *
 * Everything here runs on the call's shard. */
#ifndef CHORAD_SERVICES_ACCESS_GUARD_H
#define CHORAD_SERVICES_ACCESS_GUARD_H

#include "services/call.h"

#include "chorad/connection.h"

struct access_guard;

struct access_guard_kind {
    /* Returns whether access_guard_may_read allows all that the call reads. NULL: the call
     * needs the root role. */
    bool (*may_read)(struct access_guard *guard, const struct auth_who *who);
    /* The permission has returned. */
    void (*resume)(struct access_guard *guard);
    /* The guard is closed. Must fail the call with `err`, the error of a member that stops,
     * or else end all that the call reads and open the guard again. */
    void (*end)(struct access_guard *guard, int err);
    /* The call consists of parts, and `may_read` marks those that are forbidden. The others
     * continue while it is suspended, and `resume` runs at each sweep in that time. */
    bool has_parts;
};

/* Embedded in a call's state. Zeroed memory is closed, and permits nothing. */
struct access_guard {
    struct rpc_call *call; /* NULL: closed */
    const struct access_guard_kind *kind;
    struct auth_holder
        holder;          /* without a name until the caller is identified */
    uint64_t checked_at; /* the count of withdrawals at the last check */
    uint64_t end_ns;     /* 0: permitted */
    bool is_lost;
    /* Set by the call: it serves other users too, so it does not wait for a deleted one. */
    bool is_shared;
    struct list link;
};

/* Call it before the call's own permission check. */
void access_guard_open(struct access_guard *guard, struct rpc_call *call,
                       const struct access_guard_kind *kind);
/* Call it before each further permission check, which extends what the call reads. */
void access_guard_identify(struct access_guard *guard);
/* May be repeated. */
void access_guard_close(struct access_guard *guard);

bool access_guard_permits(struct access_guard *guard);
/* Returns whether the parts that `may_read` has not marked may continue. */
bool access_guard_permits_parts(struct access_guard *guard);
bool access_guard_may_read(const struct access_guard *guard,
                           const struct auth_who *who, struct bytes key,
                           struct bytes end);

/* ---- the guards of a shard ---- */

struct access_guards *access_guards_open(struct services *services);
/* All guards must be closed. */
void access_guards_close(struct access_guards *guards);

#endif
