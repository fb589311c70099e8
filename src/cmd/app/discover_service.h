/* Finds the initial cluster through a discovery service, for
 * --discovery-endpoints. */
#ifndef CHORAD_APP_DISCOVER_SERVICE_H
#define CHORAD_APP_DISCOVER_SERVICE_H

#include "chorad/config.h"

/* As the text of --initial-cluster in fresh memory. Blocks until all members
 * are there; the init system is told that it does. */
int discover_by_service(const struct config *config, char **cluster,
                        struct errmsg *msg);

#endif
