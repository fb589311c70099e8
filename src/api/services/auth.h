/* Declares the Auth service and the threads that hash and compare its
 * passwords. */
#ifndef CHORAD_SERVICES_AUTH_H
#define CHORAD_SERVICES_AUTH_H

#include "chorad/grpc.h"

extern const struct rpc_service service_auth;

struct password_pool;

struct password_pool *password_pool_new(void);
/* Completes all running, queued and future jobs with ERR_STOPPED. Any thread, while
 * the shards still run. */
void password_pool_stop(struct password_pool *pool);
/* Drops the caller's reference. The pool is freed once its last thread has exited. */
void password_pool_unref(struct password_pool *pool);

#endif
