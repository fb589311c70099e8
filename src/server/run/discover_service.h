/* Finds the initial cluster through a discovery service, for
 * --discovery-endpoints. */
#ifndef CHORAD_SERVER_DISCOVER_SERVICE_H
#define CHORAD_SERVER_DISCOVER_SERVICE_H

#include "chorad/config.h"

/* Sets *cluster to a value for --initial-cluster; the caller frees it. Blocks until
 * all members have registered, and meanwhile extends the init system's startup
 * timeout. */
int discover_by_service(const struct config *config, char **cluster,
                        struct errmsg *msg);

#endif
