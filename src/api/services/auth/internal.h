/* Declares what the Auth service's files share. */
#ifndef CHORAD_SERVICES_AUTH_INTERNAL_H
#define CHORAD_SERVICES_AUTH_INTERNAL_H

#include "services/auth.h"
#include "services/call.h"

/* Decodes the call's request. False: the call has been failed. */
bool auth_request_read(struct rpc_call *call, uint32_t kind,
                       struct request_auth *req);

/* ---- authenticate.c ---- */

void authenticate_open(struct rpc_call *call);

/* ---- query.c ---- */

/* Serves a kind of request that apply_auth_query knows. */
void auth_query_start(struct rpc_call *call, enum service_type type,
                      enum request_kind kind);

/* ---- password_request.c: requests with a password in them ---- */

void auth_user_add_open(struct rpc_call *call);
void auth_change_password_open(struct rpc_call *call);

#endif
