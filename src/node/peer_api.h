/* Handles input from other members: Raft messages, snapshots and HTTP
 * requests. */
#ifndef CHORAD_NODE_PEER_API_H
#define CHORAD_NODE_PEER_API_H

#include "node/leases.h"
#include "node/members.h"
#include "node/rejoin.h"
#include "node/repair.h"
#include "node/snapshot.h"

struct peer_api {
    struct engine *engine;
    struct domain *domain;
    struct members *members;
    struct rejoin *rejoin;
    struct leases *leases;
    struct snapshots *snapshots;
    struct repairs *repairs;
};

/* Sets what the transport is to call, for members_connect. */
void peer_api_serve(struct peer_api *api, struct peers_config *config);

#endif
