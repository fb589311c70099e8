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

enum node_change_kind {
    NODE_ADD_MEMBER, /* `member` without a name; a learner or a voter */
    NODE_REMOVE_MEMBER,
    NODE_UPDATE_MEMBER, /* `member`: id and peer URLs */
    NODE_PROMOTE_MEMBER,
};

struct node_change {
    /* Set by the caller; lent until `done`. */
    enum node_change_kind kind;
    uint64_t id;
    const struct cluster_member *member;
    const char *authorization; /* for the leader, or NULL */
    void (*done)(struct node_change *change);

    /* Set when `done` is called; the members are the callee's to close. */
    int err;
    struct errmsg text; /* where another member's words are known: else "" */
    struct cluster_list members;

    /* The node's own. */
    struct node_request request;
    struct members *owner;
    struct forward *forward;
};

/* What the other members say of themselves, within a second. */
struct node_status_poll {
    /* One has answered after that time, with a JSON object: members of chorad
     * what GET /chorad/status answers, and all of them what GET /version does,
     * in any order. "" for what it doesn't know. `json` is lent. */
    void (*on_status)(struct node_status_poll *poll, uint64_t id,
                      uint64_t after_ns, struct bytes json);
    void (*done)(struct node_status_poll *poll);
};

/* Something that another member is to do, for a client who asked this one:
 *
 *     /chorad/defragment   its store's file
 *     /chorad/lead/<id>    the leader: to hand over to that member
 *
 * The client's rights are checked there, by its token, or by a new one where simple
 * tokens are given out: those that other members know may have ended. */
struct node_admin_request {
    /* Set by the caller; lent until `done`. */
    uint64_t to;
    const char *path;
    const char *authorization; /* or NULL */
    const char *user;          /* whose token that is, or NULL */
    uint64_t timeout_ms;
    void (*done)(struct node_admin_request *admin);

    /* Set when `done` is called: what it has answered; ERR_UNSUPPORTED: it is
     * one of etcd's, or older; ERR_MEMBER_NOT_FOUND, ERR_DEADLINE, ERR_IO. */
    int err;
    struct errmsg text;

    struct admin_request *inner; /* the node's own */
};

enum node_downgrade_action {
    NODE_DOWNGRADE_VALIDATE,
    NODE_DOWNGRADE_ENABLE,
    NODE_DOWNGRADE_CANCEL,
};

struct node_downgrade {
    enum node_downgrade_action action;
    const char *version; /* of the first two; lent until `done` */
    void (*done)(struct node_downgrade *downgrade);
    int err;

    /* The node's own. */
    struct members *members;
    struct node_barrier barrier;
    struct cluster_semver target;
};

/* A lease that is kept alive. */
struct node_kept {
    int64_t id;
    int64_t ttl_s; /* set by the node: 0 where there is no such lease */
};

/* So many in one renewal at most. */
#define NODE_KEPT_MAX 1024

/* Leases renewed one after the other. */
struct node_renewal {
    /* Set by the caller; lent until `done`. */
    struct node_kept *kept;
    size_t n;
    bool here_only; /* another leader isn't asked: ERR_NOT_PRIMARY */
    bool at_once;   /* one that would have to wait gets NODE_KEPT_LATER */
    void (*done)(struct node_renewal *renewal);

    /* Set when `done` is called. */
    size_t renewed; /* so many, the first ones */
    int err; /* why the next one isn't: ERR_TIMEOUT, ERR_NO_LEADER, ... */

    /* The node's own. */
    struct leases *leases;
    struct forward *forward;
    struct node_barrier barrier;
    bool with_lessor;
    bool held; /* something of it is under way that can't be taken back */
    bool canceled;
    struct list link; /* of those on their way to the leader, if `queued` */
    bool queued;
    size_t place; /* in the message: of the first that isn't renewed */
    uint64_t timeout_ns;
};

#define NODE_KEPT_LATER INT64_C(-1)

struct node_lease_query {
    int64_t id;
    bool keys;
    struct arena *arena; /* where the keys go */
    void (*done)(struct node_lease_query *query);
    int err; /* ERR_LEASE_NOT_FOUND, ... */
    int64_t ttl_s;
    int64_t granted_s;
    struct bytes *key_list;
    size_t key_count;

    /* The node's own. */
    struct leases *leases;
    struct forward *forward;
    struct node_barrier barrier;
};

#endif
