/* Defines the whole member. Each of its parts has its own folder; from the
 * lowest layer to the highest:
 *
 *   engine     drives Raft: requests, read barriers, the log, leadership
 *   domain     what entries are applied to: store, index, leases, auth
 *   members    who belongs to the cluster, how they are reached, their version
 *   rejoin     replaces a member that lost its data
 *   leases     renewed, looked at, let expire
 *   snapshot   the log let go, snapshots sent and installed
 *   upkeep     name published, alarms raised, compaction, corruption checks
 *   repair     damage in the store found, and repaired from another member
 *   backup     bases and log segments uploaded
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

struct node {
    struct node_config config;
    char *wal_dir;
    bool recovered; /* this startup carried out a recovery plan */

    struct engine engine;
    struct domain domain;
    struct members members;
    struct rejoin rejoin;
    struct leases leases;
    struct snapshots snapshots;
    struct maintenance maintenance;
    struct repairs repairs;
    struct scrub scrub;
    struct uploader *uploader; /* NULL without a backup URL */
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

/* ---- open_log.c ---- */

/* Called once the store is open. Fills in `start` if this is the first startup. */
int node_open_log(struct node *node, struct cluster_start *start,
                  struct errmsg *msg);

/* ---- first_start.c ---- */

/* Fills in `start` for a member that has no WAL. */
int node_start_without_wal(struct node *node, struct cluster_start *start,
                           struct errmsg *msg);
/* The same if the WAL is empty; the settings have to give the WAL's ids. */
int node_confirm_start(struct node *node, struct cluster_start *start,
                       struct errmsg *msg);
/* Appends the entries that name the founders. */
int node_bootstrap(struct node *node, const struct cluster_start *start,
                   struct errmsg *msg);

/* ---- lost_data.c ---- */

/* Takes the result of opening the store. If that is ERR_CORRUPT and a repair is possible,
 * the member restarts; otherwise the result is returned. */
int node_repair_after(struct node *node, int err, struct errmsg *msg);
/* Takes the result of opening the WAL or the identity. If that is ERR_CORRUPT and the
 * member may rejoin, it restarts; otherwise the result is returned. */
int node_rejoin_after(struct node *node, int err, struct errmsg *msg);
/* The same for the result of a step before the WAL is opened. A sound WAL holds
 * promises, so it is never given up. */
int node_rejoin_if_wal_unusable(struct node *node, int err, struct errmsg *msg);
/* Records the rejoin and restarts. ERR_AGAIN if the `restart` callback returns. */
int node_restart_to_rejoin(struct node *node, struct cluster_start *start,
                           bool keep, struct errmsg *msg);

/* ---- recover.c ---- */

/* Before Raft is opened: carries out a pending recovery plan, and notes the removals
 * that `log` has committed after `applied`. */
int node_recover(struct node *node, struct wal_contents *log, uint64_t applied,
                 struct errmsg *msg);

/* ---- force_new_cluster.c ---- */

/* Appends to the log, which isn't Raft's yet, what makes this member its
 * cluster's only one, and to `log` the same. */
int node_force_alone(struct node *node, struct wal_contents *log,
                     uint64_t applied, struct errmsg *msg);
/* The same with a new history id, unless --force-new-cluster has already acted. */
int node_force_once(struct node *node, struct wal_contents *contents,
                    uint64_t applied, struct errmsg *msg);

#endif
