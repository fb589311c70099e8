/* Handles input from other members: Raft messages, snapshots and HTTP
 * requests. */
#ifndef CHORAD_NODE_PEER_API_H
#define CHORAD_NODE_PEER_API_H

#include "node/leases.h"
#include "node/members.h"
#include "node/rejoin.h"
#include "node/repair.h"
#include "node/snapshot.h"

/* The largest write backlog of the other members. */
struct peer_backlog {
    _Atomic uint64_t bytes;
    uint64_t since_tick_bytes;
};

struct peer_api {
    struct engine *engine;
    struct domain *domain;
    struct members *members;
    struct rejoin *rejoin;
    struct leases *leases;
    struct snapshotter *snapshotter;
    struct damage *damage;
    struct uploader *uploader; /* NULL without a backup URL */
    struct peer_backlog backlog;
};

/* Sets the transport's callbacks in `config`, for members_connect. */
void peer_api_serve(struct peer_api *api, struct peers_config *config);

/* ---- backlog.c ---- */

/* Returns the largest unflushed backlog of any other member. Any thread. */
uint64_t peer_api_backlog_bytes(const struct peer_api *api);
/* Adds the backlog to an outgoing message, if its type carries one. */
void peer_api_write_backlog(const struct peer_api *api,
                            struct raft_message *message);
/* Call at each tick. */
void peer_api_check_backlog(struct peer_api *api);

#endif
