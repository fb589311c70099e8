/* Administers a managed cluster as root, with a certificate that exists only in memory. All
 * functions block. */
#ifndef CHORAD_MANAGED_ADMIN_H
#define CHORAD_MANAGED_ADMIN_H

#include "chorad/admin.h"
#include "chorad/managed.h"

/* `dir` is the cluster directory. The rest is for admin_new and admin_connect. */
struct managed_admin_config {
    const char *dir;
    const char *endpoints;
    int64_t timeout_ns;
    const atomic_bool *canceled;
};

/* Call admin_close even after an error. */
int managed_admin_open(const struct managed_admin_config *config,
                       struct admin **out, struct errmsg *msg);

/* ---- identities ---- */

/* Finds the name under which a member has joined. Empty if it has no registered identity. */
int managed_joined_name(struct admin *admin, uint64_t id,
                        char out[MANAGED_NAME_SIZE], struct errmsg *msg);
/* Makes the host's identity a user with the root role, and revokes other identities of the
 * same member name. Idempotent. ERR_PERMISSION_DENIED: the identity is revoked. */
int managed_register(struct admin *admin, const struct managed_host *host,
                     struct errmsg *msg);
/* Revokes the certificates of all registered identities of that member name, except `keep`,
 * which may be NULL. Sets *count to their number. */
int managed_revoke_identities(struct admin *admin, const char *name,
                              const char *keep, size_t *count,
                              struct errmsg *msg);

/* Finishes a member's setup: registers it, enables authentication if it is the founder,
 * and promotes `learner_id` unless that is 0. Idempotent. */
int managed_finish(struct admin *admin, const struct managed_host *host,
                   uint64_t learner_id, struct errmsg *msg);

/* ---- records ---- */

/* Stores the records of the list `known` that the cluster lacks. Appends the revocations among
 * them to the list `added`, also before an error. Never revokes a current member. Idempotent. */
int managed_return_records(struct admin *admin, struct bytes known,
                           struct buf *added, struct errmsg *msg);

#endif
