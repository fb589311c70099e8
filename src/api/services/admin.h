/* Declares the services for operators: Cluster, Maintenance, Health, and chorad's
 * own Backup, Space, Members, Audit and Clients. */
#ifndef CHORAD_SERVICES_ADMIN_H
#define CHORAD_SERVICES_ADMIN_H

#include "chorad/grpc.h"

extern const struct rpc_service service_cluster;
extern const struct rpc_service service_maintenance;
extern const struct rpc_service service_health;
extern const struct rpc_service service_backup;
extern const struct rpc_service service_space;
extern const struct rpc_service service_members;
extern const struct rpc_service service_audit;
extern const struct rpc_service service_clients;

/* The state of these services, shared by all shards. */
struct admin_service;

struct admin_service *admin_service_open(void);
/* Waits for the snapshot threads, which stop once their streams have closed, and
 * frees the state. */
void admin_service_close(struct admin_service *admin);

/* False makes the Health service report NOT_SERVING in any health state. Any thread. */
void health_set_serving(struct admin_service *admin, bool serving);
/* Makes each Health.Watch stream send its status if that has changed. Any thread. */
void health_notify_watches(struct admin_service *admin);

#endif
