/* Runs a pending repair of the store before the node opens. */
#ifndef CHORAD_SERVER_REPAIR_PHASE_H
#define CHORAD_SERVER_REPAIR_PHASE_H

#include "chorad/config.h"
#include "chorad/node_config.h"

/* Listens on the peer URLs and blocks until the repair has ended. Records the outcome in
 * `node`. An error means that a peer URL is unusable. */
int server_repair(const struct config *config, struct node_config *node,
                  struct errmsg *msg);

#endif
