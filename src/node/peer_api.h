/* Handles input from other members: Raft messages, snapshots and HTTP
 * requests. */
#ifndef CHORAD_NODE_PEER_API_H
#define CHORAD_NODE_PEER_API_H

#include "node/leases.h"
#include "node/members.h"
#include "node/other_clusters.h"
#include "node/rejoin.h"
#include "node/repair.h"
#include "node/snapshot.h"

struct peer_api {
    struct engine *engine;
    struct domain *domain;
    struct standing *standing;
    struct members *members;
    struct rejoin *rejoin;
    struct other_clusters *other_clusters;
    struct auditor *auditor;
    struct leases *leases;
    struct snapshotter *snapshotter;
    struct damage *damage;
    struct uploader *uploader; /* NULL without a backup URL */
};

/* Sets the transport's callbacks in `config`, for members_connect. */
void peer_api_serve(struct peer_api *api, struct peers_config *config);

/* Passes the state of the connections to the engine. Call it on every tick. */
void peer_api_check_links(const struct peer_api *api);

#endif
