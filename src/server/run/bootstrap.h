/* Determines the initial membership of a member that has no data. */
#ifndef CHORAD_SERVER_BOOTSTRAP_H
#define CHORAD_SERVER_BOOTSTRAP_H

#include "chorad/cluster.h"
#include "chorad/config.h"
#include "chorad/tls.h"

/* Fills in the initial cluster from the settings or from discovery, which blocks. */
int server_initial_cluster(const struct config *config,
                           struct cluster_start *start, struct errmsg *msg);

/* Fetches the ids from the running cluster and checks this member's settings against
 * it. `tls` is for https URLs and may be NULL. Blocks. Errors have etcd's messages. */
int server_join_cluster(const struct config *config, struct tls *tls,
                        struct cluster_start *start, struct errmsg *msg);

#endif
