/* Changes the membership, the users and the limits of a running cluster through the etcd v3 API. The
 * members may be chorad or etcd.
 *
 * All functions block. A request can execute twice, so every change is idempotent. Errors
 * are those of client_call, unless stated. */
#ifndef CHORAD_ADMIN_H
#define CHORAD_ADMIN_H

#include "chorad/client.h"
#include "chorad/credentials.h"
#include "rpc_auth.pb-c.h"
#include "rpc_cluster.pb-c.h"

struct admin;

struct admin_config {
    /* The credentials and connection settings, borrowed until admin_close. Its endpoints
     * are used only by admin_connect_configured. */
    const struct client_config *client;
    int64_t timeout_ns;          /* of each call, including its retries */
    const atomic_bool *canceled; /* optional, as in struct client_call */
    /* Optional. admin_close calls it, to free the credentials. */
    void (*release)(void *arg);
    void *arg;
};

/* Calls need a successful admin_connect first. */
struct admin *admin_new(const struct admin_config *config);
/* Directs later calls to a comma-separated list of client URLs. With `no_retry`, only the
 * first is used. After an error, the earlier endpoints remain. */
int admin_connect(struct admin *admin, const char *endpoints,
                  struct errmsg *msg);
/* The same for the endpoints of the configuration. */
int admin_connect_configured(struct admin *admin, struct errmsg *msg);
/* Also frees all responses. Accepts NULL. */
void admin_close(struct admin *admin);

/* Calls one of etcd's methods, such as "Cluster/MemberList", or the one with a whole path,
 * such as "/chorad.Space/Usage". `type` and `response` are NULL if the response is not
 * needed. */
int admin_call(struct admin *admin, const char *method,
               const ProtobufCMessage *request,
               const ProtobufCMessageDescriptor *type,
               ProtobufCMessage **response, struct errmsg *msg);

/* The same for a method that etcd and older releases lack, with the endpoints of the
 * configuration. ERR_UNSUPPORTED: none of them has it. */
int admin_call_recent(struct admin *admin, const char *method,
                      const ProtobufCMessage *request,
                      const ProtobufCMessageDescriptor *type,
                      ProtobufCMessage **response, struct errmsg *msg);
/* The same for a batch, whose call needs only a whole path and a response type. The batch starts
 * over at each endpoint. */
int admin_call_recent_batch(struct admin *admin, struct client_batch batch,
                            struct errmsg *msg);

/* ---- members ---- */

/* Reads the membership linearizably, so it needs a quorum. */
int admin_members(struct admin *admin,
                  const Etcdserverpb__MemberListResponse **out,
                  struct errmsg *msg);
/* Whether the list comes from etcd's gRPC proxy, which lists itself instead of the members. */
bool admin_is_proxy_list(const Etcdserverpb__MemberListResponse *list);
/* Also succeeds if any member has that URL already. */
int admin_add_learner(struct admin *admin, char *peer_url, struct errmsg *msg);
/* Fails until the learner has caught up. */
int admin_promote(struct admin *admin, uint64_t id, struct errmsg *msg);

struct admin_removal {
    const Etcdserverpb__MemberListResponse *list; /* from admin_members */
    /* The members of `list` that must leave: at least one. NULL entries are skipped. */
    const Etcdserverpb__Member *const *leaving;
    size_t leaving_count;
    int64_t probe_timeout_ns;

    /* Results, also set after an error. */
    const Etcdserverpb__Member *target; /* NULL: none was chosen */
    bool moved_leadership;
};

/* Removes one of the leaving members, by the rule in ops/admin/removal_plan.c. After success
 * or ERR_AGAIN, later calls go to the healthy voters that stay.
 * ERR_AGAIN: another removal is in progress, or `list` is out of date; read it and retry. */
int admin_remove(struct admin *admin, struct admin_removal *removal,
                 struct errmsg *msg);

/* Excludes removals and restarts by other commands in the whole cluster, for four call timeouts
 * but at most 60 s. Sets *until_ns to the earliest expiry, or to 0 if it holds no lock.
 * ERR_AGAIN: another command holds it. */
int admin_lock_voters(struct admin *admin, uint64_t *until_ns,
                      struct errmsg *msg);
void admin_unlock_voters(struct admin *admin, uint64_t until_ns);

enum admin_support {
    ADMIN_UNKNOWN,
    ADMIN_IGNORES,
    ADMIN_LAGS, /* it has the feature, but has not stored the latest changes */
    ADMIN_ENFORCES
};

struct admin_verdict {
    const char *name; /* of a member, or else its ID */
    enum admin_support support;
};

/* Returns for each member whether it has a feature of member_status.h. It waits up to a call's timeout for
 * those that lag. Later calls may go to another endpoint. */
int admin_check_feature(struct admin *admin, const char *feature,
                        struct admin_verdict **out, size_t *count,
                        struct errmsg *msg);

/* Returns false if the endpoint uses JWTs, or if it does not report its kind of token. */
bool admin_uses_simple_tokens(struct admin *admin);

struct admin_names {
    char **items;
    size_t count;
};

bool admin_names_have(const struct admin_names *names, const char *name);

/* ---- limits ---- */

/* Returns whether the roles have a limit of exactly that prefix. Pure. */
bool admin_find_space_limit(const struct admin_names *roles,
                            struct bytes prefix, uint64_t *limit_bytes);

/* A prefix as a whole, or each of its folders. It can have both limits. */
struct admin_limited {
    struct bytes prefix;
    bool is_each_folder;
};

/* Sets the limit, or removes it if `limit_bytes` is NULL. ERR_NOTFOUND: there was none to
 * remove. */
int admin_set_space_limit(struct admin *admin, struct admin_limited target,
                          const uint64_t *limit_bytes, struct errmsg *msg);

/* ---- users ---- */

int admin_list_roles(struct admin *admin, struct admin_names *out,
                     struct errmsg *msg);
int admin_delete_role(struct admin *admin, const char *name,
                      struct errmsg *msg);
int admin_add_role(struct admin *admin, const char *name, struct errmsg *msg);
/* Adds a user with the root role. If `password` is empty, the user can authenticate only
 * with a certificate. An existing user keeps its password unless `resets_password`. */
int admin_add_administrator(struct admin *admin, const char *name,
                            const char *password, bool resets_password,
                            struct errmsg *msg);
int admin_delete_user(struct admin *admin, char *name, struct errmsg *msg);
int admin_auth_status(struct admin *admin, bool *is_enabled,
                      struct errmsg *msg);
/* Adds the user root as admin_add_administrator does, and enables authentication. */
int admin_enable_auth(struct admin *admin, const char *password,
                      bool resets_password, struct errmsg *msg);

/* ---- the users and roles of applications ---- */

int admin_list_users(struct admin *admin, struct admin_names *out,
                     struct errmsg *msg);
/* ERR_USER_NOT_FOUND. `out` is empty after an error. */
int admin_user_roles(struct admin *admin, const char *user,
                     struct admin_names *out, struct errmsg *msg);
/* Both read concurrently, and set *out to an array with an item for each name, which belongs to
 * `admin`. An item is NULL if its user or role does not exist, or after an error. */
int admin_get_users(struct admin *admin, const struct admin_names *users,
                    const Etcdserverpb__AuthUserGetResponse ***out,
                    struct errmsg *msg);
int admin_get_roles(struct admin *admin, const struct admin_names *roles,
                    const Etcdserverpb__AuthRoleGetResponse ***out,
                    struct errmsg *msg);
/* An empty password is none. ERR_USER_EXISTS, possibly from a second execution. */
int admin_add_user(struct admin *admin, const char *name, const char *password,
                   struct errmsg *msg);
int admin_set_password(struct admin *admin, const char *name,
                       const char *password, struct errmsg *msg);
/* Logs in. ERR_AUTH_FAILED, ERR_NO_PASSWORD_USER, ERR_AUTH_NOT_ENABLED. */
int admin_check_password(struct admin *admin, const char *name,
                         const char *password, struct errmsg *msg);
int admin_grant_role(struct admin *admin, const char *user, const char *role,
                     struct errmsg *msg);
/* Lets the role read the prefix, and write it only if `may_write`. */
int admin_grant_prefix(struct admin *admin, const char *role,
                       struct bytes prefix, bool may_write, struct errmsg *msg);
/* Returns whether the permission covers exactly the keys that begin with its key. Pure. */
bool admin_is_prefix(const Authpb__Permission *permission);

/* ---- certificates and revocations: `roles` is from admin_list_roles ---- */

struct admin_credentials {
    uint64_t revocation; /* the latest one's number, or 0 */
    bool has_certificate;
    struct certificate_record certificate; /* the latest one */
};

/* Returns whether a certificate is recorded, and is not revoked. */
static inline bool admin_has_valid_record(
    const struct admin_credentials *credentials)
{
    return credentials->has_certificate &&
           !certificate_is_revoked(&credentials->certificate,
                                   credentials->revocation);
}

/* The CAs stay unknown if the endpoint runs etcd, or chorad 0.4.0 or earlier. */
int admin_read_trust(struct admin *admin, struct credentials_trust *out,
                     struct errmsg *msg);

/* Pure. */
struct admin_credentials admin_find_credentials(const struct admin_names *roles,
                                                struct bytes user);
/* Replaces the user's records of certificates, or deletes them. */
int admin_record_certificate(struct admin *admin,
                             const struct admin_names *roles,
                             const struct certificate_record *record,
                             struct errmsg *msg);
int admin_forget_certificates(struct admin *admin,
                              const struct admin_names *roles,
                              struct bytes user, struct errmsg *msg);
/* Gives the user, if it exists, a password that nobody knows, and stores the revocation. */
int admin_revoke(struct admin *admin, const struct admin_names *roles,
                 struct revocation revocation, struct errmsg *msg);

#endif
