/* Declares the Auth service and the threads that hash and compare its
 * passwords. */
#ifndef CHORAD_SERVICES_AUTH_H
#define CHORAD_SERVICES_AUTH_H

#include "chorad/grpc.h"

extern const struct rpc_service service_auth;

struct password_pool;

struct password_pool *password_pool_new(void);
/* Jobs that run, wait or come later are done with ERR_STOPPED. Any thread,
 * while the shards still run. */
void password_pool_stop(struct password_pool *pool);
/* It goes with its last thread, which may still be at work. */
void password_pool_unref(struct password_pool *pool);

#endif
