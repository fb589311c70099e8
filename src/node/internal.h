/* Defines the whole member. Each of its parts has its own folder; from the
 * lowest layer to the highest:
 *
 *   engine     drives Raft: requests, read barriers, the log, leadership
 *   domain     what entries are applied to: store, index, leases, auth
 *   remote     requests to the leader and to the other members
 *   members    who belongs to the cluster, how they are reached, their version
 *   rejoin     replaces a member that lost its data
 *   leases     renewed, looked at, let expire
 *   snapshot   the log let go, snapshots sent and installed
 *   upkeep     name published, alarms raised, compaction, corruption checks
 *   repair     damage in the store found, and repaired from another member
 *   backup     bases and log segments uploaded
 *   startup    decides whether and how the member takes part
 *   peer_api   what other members say and ask
 *
 * The files beside them open all of it and tie it together. */
#ifndef CHORAD_NODE_INTERNAL_H
#define CHORAD_NODE_INTERNAL_H

#include "chorad/node.h"
#include "node/backup.h"
#include "node/domain.h"
#include "node/engine.h"
#include "node/leases.h"
#include "node/maintenance.h"
#include "node/members.h"
#include "node/peer_api.h"
#include "node/rejoin.h"
#include "node/repair.h"
#include "node/snapshot.h"
#include "node/startup.h"

struct node {
    struct node_config config;

    struct engine engine;
    struct domain domain;
    struct members members;
    struct rejoin rejoin;
    struct leases leases;
    struct snapshotter snapshotter;
    struct maintenance maintenance;
    struct damage damage;
    struct scrub scrub;
    struct uploader *uploader; /* NULL without a backup URL */
    struct startup startup;
    struct peer_api peer_api;

    void (*closed)(void *arg);
    void *closed_arg;
};

/* ---- hooks.c: what the folders below call ---- */

extern const struct engine_hooks node_engine_hooks;
extern const struct domain_hooks node_domain_hooks;

#endif
