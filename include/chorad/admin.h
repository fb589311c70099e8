/* Changes the membership, the users and the limits of a running cluster through the etcd v3 API. The
 * members may be chorad or etcd.
 *
 * All functions block. A request can execute twice, so every change is idempotent. Errors
 * are those of client_call, unless stated. */
#ifndef CHORAD_ADMIN_H
#define CHORAD_ADMIN_H

#include "chorad/client.h"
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

/* ---- members ---- */

/* Reads the membership linearizably, so it needs a quorum. */
int admin_members(struct admin *admin,
                  const Etcdserverpb__MemberListResponse **out,
                  struct errmsg *msg);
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

enum admin_support { ADMIN_UNKNOWN, ADMIN_IGNORES, ADMIN_ENFORCES };

struct admin_verdict {
    const char *name; /* of a member, or else its ID */
    enum admin_support support;
};

/* Returns for each member whether it has a feature of member_status.h. Later calls may go to
 * another endpoint. */
int admin_check_feature(struct admin *admin, const char *feature,
                        struct admin_verdict **out, size_t *count,
                        struct errmsg *msg);

/* ---- limits ---- */

/* Sets the limit of a prefix, or removes it if `limit_bytes` is NULL. ERR_NOTFOUND: there
 * was none to remove. */
int admin_set_space_limit(struct admin *admin, struct bytes prefix,
                          const uint64_t *limit_bytes, struct errmsg *msg);

/* ---- users ---- */

struct admin_names {
    char **items;
    size_t count;
};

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

#endif
