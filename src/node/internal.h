/* Defines struct node, the whole member. Each of its parts has its own folder;
 * from the lowest layer to the highest:
 *
 *   import       converts etcd's data directory before the store opens
 *   flow         decides whether a write proceeds, waits or is refused
 *   health       derives the health state from the facts of the other parts
 *   engine       drives Raft: requests, read barriers, the WAL, leadership
 *   domain       holds the applied state: store, index, leases, auth
 *   remote       sends requests to the leader and to the other members
 *   standing     decides whether this member may vote and serve
 *   members      manages the membership, the transport and the cluster version
 *   rejoin       replaces a member that lost its data
 *   other_clusters  finds separate and restored clusters at the peers' URLs
 *   audit        records changes in the audit log, and searches those of all members
 *   leases       renews, queries and expires leases
 *   tokens       shares simple tokens with the other members, and saves them
 *   snapshot     releases the WAL, and sends and installs snapshots
 *   quota        decides whether data fits the quota, and raises NOSPACE
 *   maintenance  publishes the member, raises alarms, compacts, compares hashes
 *   repair       finds damage in the store, and repairs it from another member
 *   backup       uploads bases and log segments
 *   startup      decides whether the member runs, is repaired, rejoins or exits
 *   peer_api     handles messages and requests from other members
 *
 * node.c, api.c and hooks.c open these parts and connect them. */
#ifndef CHORAD_NODE_INTERNAL_H
#define CHORAD_NODE_INTERNAL_H

#include "chorad/node.h"
#include "node/audit.h"
#include "node/backup.h"
#include "node/domain.h"
#include "node/engine.h"
#include "node/leases.h"
#include "node/maintenance.h"
#include "node/members.h"
#include "node/other_clusters.h"
#include "node/peer_api.h"
#include "node/quota.h"
#include "node/rejoin.h"
#include "node/repair.h"
#include "node/snapshot.h"
#include "node/startup.h"
#include "node/tokens.h"

struct node {
    struct node_config config;

    bool shuts_down; /* since node_hand_over */
    struct engine *engine;
    struct domain domain;
    struct standing *standing;
    struct members members;
    struct rejoin rejoin;
    struct other_clusters other_clusters;
    struct auditor auditor;
    struct leases leases;
    struct token_pulls token_pulls;
    struct token_file token_file;
    struct snapshotter snapshotter;
    struct quota quota;
    struct maintenance maintenance;
    struct damage damage;
    struct scrub scrub;
    struct uploader *uploader; /* NULL without a backup URL */
    struct startup startup;
    struct peer_api peer_api;
    _Atomic(const char *) listener_mismatch; /* see node_check_listener */

    void (*closed)(void *arg);
    void *closed_arg;
};

/* ---- health_facts.c ---- */

/* Publishes the result of members_listener_mismatch to other threads. Call it at startup
 * and on every tick. */
void node_check_listener(struct node *node);
void node_health_metrics_open(struct node *node);
void node_health_metrics_close(struct node *node);

/* ---- hooks.c: callbacks for the engine and the domain ---- */

extern const struct engine_hooks node_engine_hooks;
extern const struct domain_hooks node_domain_hooks;

#endif
