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

/* Returns how many KV requests have succeeded since the faults ended. */
uint64_t kv_clients_served(void);

/* Returns the id of a new lease, or 0 after an error. */
int64_t lease_client_grant(struct api_client *client, int64_t ttl_s);

/* Returns NULL if every watcher has received its events up to `rev` or was told why it
 * cannot, and otherwise describes one that has not. Poll it after the faults have ended.
 * `broken_slots` has a bit for each member that is still slow, stalled or cut off. */
const char *watch_clients_lagging(int64_t rev, unsigned broken_slots);

#endif
