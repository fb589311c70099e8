/* Sends requests other than Raft's messages to the other members: to the leader, to all of
 * them, or to one. Only the main loop may call these functions. */
#ifndef CHORAD_NODE_REMOTE_H
#define CHORAD_NODE_REMOTE_H

#include "chorad/node_calls.h"
#include "chorad/peer.h"
#include "node/domain.h"
#include "node/engine.h"

struct remote {
    struct engine *engine;
    struct domain *domain;
    struct peers *peers;      /* the transport; NULL while it is closed */
    struct raft_ids peer_ids; /* the members that the transport knows */
    struct forward *forwards;
};

/* ---- forward.c: requests to the one that leads ---- */

/* Tried again until it is answered or its time is over. */
struct forward {
    /* Set by the owner, lent until one of the callbacks that end it. */
    const char *method;
    char path[64];
    const char *content_type;
    const char *authorization; /* or NULL */
    struct buf body;           /* goes with the forward */
    size_t response_max;
    void *arg;
    /* This member leads itself: true ends it, false waits on. */
    bool (*local)(struct forward *forward);
    /* The leader has answered: true ends it, false tries again. */
    bool (*responded)(struct forward *forward, unsigned status,
                      struct bytes body);
    /* Ends it: ERR_TIMEOUT, ERR_NO_LEADER, ERR_STOPPED. */
    void (*failed)(struct forward *forward, int err);

    struct remote *remote;
    struct peers_call call;
    bool calling;
    bool canceled;
    uint64_t timeout_ns;
    struct forward *next;
    struct forward **prev;
};

struct forward *forward_new(struct remote *remote, const char *method,
                            const char *path);
void forward_start(struct forward *forward);
/* None of its callbacks is called any more. */
void forward_cancel(struct forward *forward);
/* What has ended, or never begun. */
void forward_free(struct forward *forward);
void remote_check_forwards(struct remote *remote, uint64_t now_ns);
void remote_fail_forwards(struct remote *remote, int err);

/* ---- broadcast.c: the same question to all others ---- */

struct ask_all {
    /* Set by the caller, lent until `ended`. */
    const struct raft_ids *ids; /* NULL: the membership */
    const char *method;
    const char *path;
    const char *content_type; /* or NULL */
    struct bytes body;
    size_t response_max;
    uint64_t timeout_ms; /* 0: that of requests */
    /* Once for each of them. */
    void (*responded)(struct ask_all *ask, uint64_t id, int err,
                      unsigned status, struct bytes body);
    /* All have answered, or can't; maybe from inside. May free it. */
    void (*ended)(struct ask_all *ask);

    struct asked_member *asked;
    size_t waiting;
};

void remote_ask_all(struct remote *remote, struct ask_all *ask);

/* ---- status_poll.c: how they are ---- */

void remote_status_poll(struct remote *remote, struct node_status_poll *poll);

/* ---- admin_request.c: what another member is to do ---- */

void remote_send_admin_request(struct remote *remote,
                               struct node_admin_request *admin);
void remote_cancel_admin_request(struct remote *remote,
                                 struct node_admin_request *admin);

#endif
