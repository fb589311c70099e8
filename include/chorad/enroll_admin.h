/* Calls a managed cluster as root, with a certificate that exists only in memory. All
 * functions block. */
#ifndef CHORAD_ENROLL_ADMIN_H
#define CHORAD_ENROLL_ADMIN_H

#include "chorad/enroll.h"
#include "rpc_cluster.pb-c.h"

struct enroll_admin;

/* `endpoints` is a comma-separated list of client URLs. Each call has `timeout_ns` for its
 * retries, and ends early once *canceled is true. `canceled` may be NULL. */
struct enroll_admin_config {
    const char *dir;
    const char *endpoints;
    int64_t timeout_ns;
    const atomic_bool *canceled;
};

/* Sets *out even after an error, to NULL if nothing needs closing. */
int enroll_admin_open(const struct enroll_admin_config *config,
                      struct enroll_admin **out, struct errmsg *msg);
/* Also frees all responses. Accepts NULL. */
void enroll_admin_close(struct enroll_admin *admin);

/* Calls a method such as "Cluster/MemberList". `type` and `response` are NULL if the
 * response is not needed. Errors as for client_call. */
int enroll_admin_call(struct enroll_admin *admin, const char *method,
                      const ProtobufCMessage *request,
                      const ProtobufCMessageDescriptor *type,
                      ProtobufCMessage **response, struct errmsg *msg);

/* Reads the membership linearizably, so it needs a quorum. */
int enroll_admin_members(struct enroll_admin *admin,
                         const Etcdserverpb__MemberListResponse **out,
                         struct errmsg *msg);

/* ---- identities ---- */

void enroll_identity(const char *name, uint64_t id,
                     char out[ENROLL_IDENTITY_SIZE]);
/* Finds the name under which a member has joined. Empty if it has no registered identity. */
int enroll_joined_name(struct enroll_admin *admin, uint64_t id,
                       char out[ENROLL_NAME_SIZE], struct errmsg *msg);
/* Makes the host's identity a user with the root role, and revokes other identities of the
 * same member name. Idempotent. ERR_PERMISSION_DENIED: the identity is revoked. */
int enroll_register(struct enroll_admin *admin, const struct enroll_host *host,
                    struct errmsg *msg);
/* Revokes the certificates of all registered identities of that member name, except `keep`,
 * which may be NULL. Sets *count to their number. */
int enroll_revoke_identities(struct enroll_admin *admin, const char *name,
                             const char *keep, size_t *count,
                             struct errmsg *msg);

/* Finishes a member's setup: registers it, enables authentication if it is the founder,
 * and promotes `learner_id` unless that is 0. Idempotent. */
int enroll_finish(struct enroll_admin *admin, const struct enroll_host *host,
                  uint64_t learner_id, struct errmsg *msg);

#endif
