/* Defines the whole member. Each of its parts has its own folder; from the
 * lowest layer to the highest:
 *
 *   engine     drives Raft: requests, read barriers, the log, leadership
 *   domain     what entries are applied to: store, index, leases, auth
 *   members    who belongs to the cluster, how they are reached, their version
 *   leases     renewed, looked at, let expire
 *   snapshot   the log let go, snapshots sent and installed
 *   upkeep     name published, alarms raised, compaction, corruption checks
 *   peer_api   what other members say and ask
 *
 * The files beside them open all of it and tie it together. */
#ifndef CHORAD_NODE_INTERNAL_H
#define CHORAD_NODE_INTERNAL_H

#include "chorad/node.h"
#include "node/domain.h"
#include "node/engine.h"
#include "node/leases.h"
#include "node/maintenance.h"
#include "node/members.h"
#include "node/peer_api.h"
#include "node/snapshot.h"

struct node {
    struct node_config config;
    char *wal_dir;

    struct engine engine;
    struct domain domain;
    struct members members;
    struct leases leases;
    struct snapshots snapshots;
    struct maintenance maintenance;
    struct peer_api peer_api;

    void (*closed)(void *arg);
    void *closed_arg;
};

/* ---- hooks.c: what the folders below call ---- */

extern const struct engine_hooks node_engine_hooks;
extern const struct domain_hooks node_domain_hooks;

/* ---- boot.c ---- */

/* Opens store, log and Raft; the node's config is set. */
int node_boot(struct node *node, struct errmsg *msg);
void node_shut(struct node *node);

/* ---- force_new_cluster.c ---- */

/* Appends to the log, which isn't Raft's yet, what makes this member its
 * cluster's only one, and to `log` the same. */
int node_force_alone(struct node *node, struct wal_contents *log,
                     uint64_t applied, struct errmsg *msg);

#endif
