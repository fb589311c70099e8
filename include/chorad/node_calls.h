/* Defines the requests to a member other than reads and writes: membership
 * changes, downgrades, and lease renewals and queries. The caller owns their
 * memory and must keep it until `done`, which is called on the loop exactly
 * once, possibly before the function returns. The functions are in
 * chorad/node.h. */
#ifndef CHORAD_NODE_CALLS_H
#define CHORAD_NODE_CALLS_H

#include "chorad/base/list.h"
#include "chorad/cluster.h"
#include "chorad/node_request.h"

struct members;
struct leases;
struct forward;
struct token_pulls;
struct uploader;

enum node_change_kind {
    NODE_ADD_MEMBER, /* `member` without a name; a learner or a voter */
    NODE_REMOVE_MEMBER,
    NODE_UPDATE_MEMBER, /* `member`: id and peer URLs */
    NODE_PROMOTE_MEMBER,
};

struct node_change {
    /* Set by the caller; borrowed until `done`. */
    enum node_change_kind kind;
    uint64_t id;
    const struct cluster_member *member;
    const char *authorization; /* for the leader, or NULL */
    struct node_client client;
    void (*done)(struct node_change *change);

    /* Set when `done` is called. The callback must close `members`. */
    int err;
    struct errmsg text; /* another member's error message, or "" */
    struct cluster_list members;

    /* Private to the node. */
    struct node_request request;
    struct members *owner;
    struct forward *forward;
};

/* A request for the status of all other members, with a timeout of 1 s. */
struct node_status_poll {
    /* Called for each response, in any order, with its latency and its JSON object.
     * Every member is sent GET /chorad/status and GET /version. `json` is borrowed,
     * and is empty unless the status is 200: etcd lacks the first path. */
    void (*on_status)(struct node_status_poll *poll, uint64_t id,
                      uint64_t after_ns, struct bytes json);
    void (*done)(struct node_status_poll *poll);
};

/* A client's admin request, which this member forwards to another member:
 *
 *     /chorad/defragment   defragments that member's store
 *     /chorad/lead/<id>    makes the leader transfer leadership to <id>
 *
 * The receiver checks the client's permissions by its token. With simple tokens,
 * a new token is issued first, because the old one may have expired there. */
struct node_admin_request {
    /* Set by the caller; borrowed until `done`. */
    uint64_t to;
    const char *path;
    const char *authorization; /* or NULL */
    const char *user;          /* the token's user, or NULL */
    uint64_t timeout_ms;
    void (*done)(struct node_admin_request *admin);

    /* Set when `done` is called: the receiver's result, ERR_UNSUPPORTED if it runs
     * etcd or an older chorad, ERR_MEMBER_NOT_FOUND, ERR_DEADLINE or ERR_IO. */
    int err;
    struct errmsg text;

    struct admin_request *inner; /* private to the node */
};

/* A request for the leader's history id, or for a base and the backup's status. The caller
 * has passed a read barrier, and has checked its client's permission. */
struct node_backup_request {
    /* Set by the caller; borrowed until `done`. */
    uint64_t index; /* that the base must include; 0: only the history id */
    uint64_t replaced_base_ms;
    struct buf *response; /* receives a chorad.BackupResponse */
    void (*done)(struct node_backup_request *request);

    /* Set when `done` is called: ERR_UNSUPPORTED if the leader runs etcd or an older
     * chorad, ERR_TIMEOUT, ERR_NO_LEADER or ERR_STOPPED. */
    int err;

    /* Private to the node. */
    struct members *members;
    struct uploader *uploader;
};

/* A request for the verdict on a write for which node_within_quota is false. */
struct node_room_request {
    /* Set by the caller. */
    uint64_t cost;
    void (*done)(struct node_room_request *request);

    /* Set when `done` is called: 0 if the write may proceed, or else ERR_NO_SPACE. The
     * NOSPACE alarm is then active, unless its proposal has failed. */
    int err;

    struct node_room_request *next; /* private to the node */
};

enum node_downgrade_action {
    NODE_DOWNGRADE_VALIDATE,
    NODE_DOWNGRADE_ENABLE,
    NODE_DOWNGRADE_CANCEL,
};

struct node_downgrade {
    enum node_downgrade_action action;
    const char *version; /* unused by CANCEL; borrowed until `done` */
    void (*done)(struct node_downgrade *downgrade);
    int err;
    uint64_t etcd34_member; /* the cause of ERR_NOT_CAPABLE */

    /* Private to the node. */
    struct members *members;
    struct node_barrier barrier;
    struct cluster_semver target;
};

/* One lease of a renewal. */
struct node_kept {
    int64_t id;
    int64_t ttl_s; /* set by the node; 0 if the lease does not exist */
};

/* The maximum number of leases in one renewal. */
#define NODE_KEPT_MAX 1024

/* A request to renew leases, in array order. */
struct node_renewal {
    /* Set by the caller; borrowed until `done`. */
    struct node_kept *kept;
    size_t n;
    bool here_only; /* fail with ERR_NOT_PRIMARY instead of forwarding */
    bool at_once;   /* skip leases that need a wait; see NODE_KEPT_LATER */
    void (*done)(struct node_renewal *renewal);

    /* Set when `done` is called. */
    size_t renewed; /* the number of leading leases that were processed */
    int err; /* the error for the next lease: ERR_TIMEOUT, ERR_NO_LEADER, ... */

    /* Private to the node. */
    struct leases *leases;
    struct forward *forward;
    struct node_barrier barrier;
    bool with_lessor;
    bool held; /* its barrier or proposal is pending and cannot be canceled */
    bool canceled;
    /* In a list of renewals for the leader, if `queued`; or in leases.confirming. */
    struct list link;
    uint64_t arrived_ns; /* in leases.confirming */
    bool queued;
    size_t place; /* offset of its first pending lease in the message */
    uint64_t timeout_ns;
};

/* The `ttl_s` of a lease that was skipped because of `at_once`. */
#define NODE_KEPT_LATER INT64_C(-1)

/* A wait for the simple tokens of the other members. The caller sets `done`. */
struct node_token_wait {
    void (*done)(struct node_token_wait *wait);

    /* Private to the node. */
    struct token_pulls *pulls;
    struct loop_task task;
    struct list link;
    uint64_t began_ns;
};

/* A LeaseTimeToLive request. The caller sets the first four fields. */
struct node_lease_query {
    int64_t id;
    bool keys;
    struct arena *arena; /* allocates the returned keys */
    void (*done)(struct node_lease_query *query);
    int err; /* ERR_LEASE_NOT_FOUND, ... */
    int64_t ttl_s;
    int64_t granted_s;
    struct bytes *key_list;
    size_t key_count;

    /* Private to the node. */
    struct leases *leases;
    struct forward *forward;
    struct node_barrier barrier;
};

#endif
