/* Declares the services for operators: Cluster, Maintenance and Health. */
#ifndef CHORAD_SERVICES_ADMIN_H
#define CHORAD_SERVICES_ADMIN_H

#include "chorad/grpc.h"

extern const struct rpc_service service_cluster;
extern const struct rpc_service service_maintenance;
extern const struct rpc_service service_health;

/* What these three keep for all shards. */
struct admin;

struct admin *admin_open(void);
/* Waits for the backups' threads, which the ends of their streams have told to
 * stop. */
void admin_close(struct admin *admin);

/* What the Health service answers; serving from the start. Any thread. */
void health_set_serving(struct admin *admin, bool serving);

#endif
