/* Decides whether and how this member takes part in its cluster. At startup and on every
 * tick it gathers the facts, passes them to the table in startup/decide.h, and carries
 * out the action. No other module starts a repair, a rejoin or a new cluster.
 *
 * A running member never changes its data. It records what it has found, in the identity,
 * the repair marker or rejoin.pending, and restarts. The next startup decides again.
 *
 * Invariants
 *
 * 1. Raft opens once, and only with a sound store.
 * 2. Raft opens a WAL that lacks acknowledged entries only to force a new cluster.
 * 3. Only a member without data gets a new WAL.
 * 4. Data is moved aside only before Raft opens, and while the others have a quorum or
 *    a peer has been restored since the member's last entry. */
#ifndef CHORAD_NODE_STARTUP_H
#define CHORAD_NODE_STARTUP_H

#include "node/maintenance.h"
#include "node/other_clusters.h"
#include "node/rejoin.h"
#include "node/repair.h"

struct monitor;

struct startup {
    /* Set by the owner. */
    const struct node_config *config;
    struct engine *engine;
    struct domain *domain;
    struct standing *standing;
    struct members *members;
    struct rejoin *rejoin;
    struct other_clusters *other_clusters;
    struct snapshotter *snapshotter;
    struct maintenance *maintenance;
    struct damage *damage;
    struct scrub *scrub;

    char *wal_dir;
    struct monitor *monitor; /* allocated by the first startup_check */
};

/* Opens the store, the WAL and Raft. Blocks while the member has to wait for its peers.
 * Fills in `start` if the WAL is new; the caller closes it in any case. ERR_AGAIN if the
 * config's `restart` has been called and has returned. */
int startup_run(struct startup *startup, struct cluster_start *start,
                struct errmsg *msg);

/* Called on every tick, also while the engine is halted. */
void startup_check(struct startup *startup, uint64_t now_ns);

/* After the transport has closed. */
void startup_close(struct startup *startup);

#endif
