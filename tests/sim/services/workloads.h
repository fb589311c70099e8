/* Declares the clients of each service. Each function starts its clients. */
#ifndef SIM_SERVICES_WORKLOADS_H
#define SIM_SERVICES_WORKLOADS_H

#include "api_client.h"

void kv_clients_start(void);
void watch_clients_start(void);
void lease_client_start(void);
void lock_clients_start(void);
void admin_client_start(void);
/* Enables authentication early in the run. */
void auth_client_start(void);
/* Returns whether authentication has been enabled, and no request has been sent to disable it. */
bool auth_client_has_enabled(void);

/* Call the first before a life opens, and the second when its server has. It starts a
 * client that connects at that moment. */
void restart_client_prepare(const struct life *life);
void restart_client_start(struct server *server);

/* Leads the cluster into NOSPACE and out again. Call it in the scheduler, when the other
 * clients have stopped and all members are sound. --auto-defrag must be off. */
void quota_check(void);

/* Sends a KV request and checks the result. Returns the response without its headers, or
 * NULL after an error. */
void *kv_client_send(struct api_client *client, Etcdserverpb__RequestOp *op);
/* Returns how many KV requests have succeeded since the faults ended. */
uint64_t kv_clients_served(void);

/* Returns the id of a new lease, or 0 after an error. */
int64_t lease_client_grant(struct api_client *client, int64_t ttl_s);

/* Returns NULL if every watcher has received its events up to `rev` or was told why it
 * cannot, and otherwise describes one that has not. Poll it after the faults have ended. */
const char *watch_clients_lagging(int64_t rev);

/* Starts the client of watch_crowd.c, once, when the others have stopped. */
void watch_crowd_start(struct server *server);

/* Starts a client that stays at this server, and watches all keys of kv_request.h from
 * the next revision on. watch_clients_lagging ignores it. */
void watch_client_pin(struct server *server);
/* Returns whether that client has received its events up to `rev`. */
bool watch_client_has_reached(const struct server *server, int64_t rev);

#endif
