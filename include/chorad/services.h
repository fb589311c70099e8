/* Declares the services that clients call, and what the gRPC server
 * (chorad/grpc.h) needs to know about them. */
#ifndef CHORAD_SERVICES_H
#define CHORAD_SERVICES_H

#include "chorad/grpc.h"
#include "services/config.h"

#include <stdbool.h>
#include <stdint.h>

struct services;

/* All services, NULL-terminated, for struct rpc_config. */
extern const struct rpc_service *const services_all[];

/* Creates the services' state, the `ctx` of struct rpc_config. Copies `config`. */
struct services *services_open(const struct services_config *config);
/* Names the TLS settings of the client ports, which may be NULL. Call it before they open. */
void services_set_tls(struct services *services, struct tls *tls);
/* Frees the state. Main loop only, after rpc_stop and before node_close. */
void services_close(struct services *services);

/* Aborts password hashing, which is slow by design, so that it does not delay
 * shutdown. Main loop only, after rpc_drain and before rpc_stop. */
void services_stop(struct services *services);

/* For struct rpc_config: create and free a shard's state, on that shard's thread. */
void *services_open_local(void *ctx, unsigned shard);
void services_close_local(void *ctx, void *local);

/* For struct rpc_config: returns whether the member knows a leader, or still looks for one
 * after a restart. Any thread. */
bool services_has_leader(void *ctx);
/* Returns whether the member is a learner. Any thread. */
bool services_is_learner(void *ctx);
/* Returns why the member serves no clients, or NULL. Any thread. */
const char *services_refusal(void *ctx);
/* Returns whether store damage leads to a repair instead of an alarm. Any thread. */
bool services_repairs_damage(void *ctx);

/* For struct rpc_config: returns false if the call must wait for this member to
 * catch up, after its startup or with a token that another member has just issued, or
 * may have to go to another member. */
bool services_admit(void *ctx, struct rpc_call *call);

/* For struct rpc_config: traces, logs and audits a call that has ended. */
void services_on_status(struct rpc_call *call, enum grpc_code code,
                        const char *text);

/* Ends the streams that this member cannot serve, and updates the Health service. Call it
 * on the main loop this often per election timeout, and not after rpc_stop has begun. */
#define SERVICES_CHECKS_PER_ELECTION 4
void services_check_availability(struct services *services,
                                 struct rpc_server *server);

/* Returns for how long the latest login with a correct password has waited for a thread, or 0
 * if there was none since the previous call. */
uint64_t services_take_login_wait_ns(struct services *services);

/* Sends the watch progress notifications that are due. Call it on the main loop
 * about ten times per progress interval, and not after rpc_stop has begun. */
void services_tick(struct services *services);

/* False makes grpc.health.v1.Health report NOT_SERVING in any health state. Any thread. */
void services_set_serving(struct services *services, bool serving);

#endif
