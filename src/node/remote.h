/* Sends requests other than Raft's messages to the other members: to the leader, to
 * all of them, or to one. Only the main loop may call these functions. */
#ifndef CHORAD_NODE_REMOTE_H
#define CHORAD_NODE_REMOTE_H

#include "chorad/node_calls.h"
#include "chorad/peer.h"
#include "node/domain.h"
#include "node/engine.h"

struct remote {
    struct engine *engine;
    struct domain *domain;
    struct peers *peers;         /* the transport; NULL while it is closed */
    struct raft_ids peer_ids;    /* the members that the transport knows */
    struct list forwards;        /* forward.link, newest first */
    struct raft_ids leaving_ids; /* see remote_is_leaving */
    uint64_t leaving_index;      /* of the last of those removals */
};

/* ---- fetch.c: requests at startup, before the transport is open ---- */

/* Like peer_fetch, but sets the TLS fields. Any thread may call it. */
int remote_fetch(const struct node_config *config, struct peer_fetch *fetch,
                 struct errmsg *msg);

/* ---- removed.c: former members ---- */

/* At startup: finds the removals that are committed after `applied`. */
int remote_note_removals(struct remote *remote, const struct wal_contents *log,
                         uint64_t applied, struct errmsg *msg);
/* Returns whether one of those removes the member, until all of them are applied. */
bool remote_is_leaving(const struct remote *remote, uint64_t id);
/* Returns whether the member was removed, or is leaving. */
bool remote_is_removed(const struct remote *remote, uint64_t id);

/* ---- forward.c: requests to the leader ---- */

/* A request to the leader. It is retried until a callback completes it or it
 * times out. */
struct forward {
    /* Set by the owner; borrowed until a callback completes the request. */
    const char *method;
    char path[64];
    const char *content_type;
    const char *authorization; /* or NULL */
    struct buf body;           /* freed by forward_free */
    size_t response_max;
    void *arg;
    /* Called if this member is the leader. Returns true to complete the
     * request, or false to keep waiting. */
    bool (*local)(struct forward *forward);
    /* Called with the leader's response. Returns true to complete the request,
     * or false to retry. */
    bool (*responded)(struct forward *forward, unsigned status,
                      struct bytes body);
    /* Completes the request with ERR_TIMEOUT, ERR_NO_LEADER or ERR_STOPPED. */
    void (*failed)(struct forward *forward, int err);

    struct remote *remote;
    struct peers_call call;
    bool calling;
    bool canceled;
    uint64_t timeout_ns;
    struct list link;
};

struct forward *forward_new(struct remote *remote, const char *method,
                            const char *path);
void forward_start(struct forward *forward);
/* Cancels a started request. None of its callbacks is called afterwards. */
void forward_cancel(struct forward *forward);
/* Frees a request that is completed, canceled or not started. */
void forward_free(struct forward *forward);
/* Retries and expires forwarded requests. Called on every tick. */
void remote_check_forwards(struct remote *remote, uint64_t now_ns);
void remote_fail_forwards(struct remote *remote, int err);

/* ---- broadcast.c: one request to all other members ---- */

struct ask_all {
    /* Set by the caller; borrowed until `ended`. */
    const struct raft_ids *ids; /* NULL: the membership */
    const char *method;
    const char *path;
    const char *content_type; /* or NULL */
    struct bytes body;
    size_t response_max;
    uint64_t timeout_ms; /* 0: engine_timeout_ns */
    /* Called once for each member, with its response or error. */
    void (*responded)(struct ask_all *ask, uint64_t id, int err,
                      unsigned status, struct bytes body);
    /* Called after the last `responded`, possibly before remote_ask_all
     * returns. May free `ask`. */
    void (*ended)(struct ask_all *ask);

    struct asked_member *asked;
    size_t waiting;
};

void remote_ask_all(struct remote *remote, struct ask_all *ask);

/* ---- status_poll.c: the status of the other members ---- */

void remote_status_poll(struct remote *remote, struct node_status_poll *poll);

/* ---- admin_request.c: admin requests to another member ---- */

void remote_send_admin_request(struct remote *remote,
                               struct node_admin_request *admin);
void remote_cancel_admin_request(struct remote *remote,
                                 struct node_admin_request *admin);

#endif
