/* Declares the Auth service and the threads that hash and compare its
 * passwords. */
#ifndef CHORAD_SERVICES_AUTH_H
#define CHORAD_SERVICES_AUTH_H

#include "chorad/base/pool.h"
#include "chorad/grpc.h"

extern const struct rpc_service service_auth;

/* Opens the pool for bcrypt. Stop it while the shards still run. */
struct pool *password_pool_open(void);

#endif
