/* etcd's JSON gateway: the methods of the v3 API by HTTP, and the description of
 * it in OpenAPI. A request's JSON becomes a message, a call from inside
 * (grpc_local.h) answers it, and that becomes JSON again; messages of a stream are
 * lines, or those of a websocket. */
#ifndef CHORAD_GATEWAY_H
#define CHORAD_GATEWAY_H

#include "chorad/grpc.h"
#include "chorad/http.h"

struct gateway;

/* What it calls: the methods of this server, which outlives it. `max_bytes` is
 * the longest message that the server takes. */
struct gateway *gateway_open(struct rpc_server *server, size_t max_bytes);
/* After shards_close. NULL is fine. */
void gateway_close(struct gateway *gateway);

/* To hand exchanges over to, by http_hand_over, whose path it owns. */
const struct http_service *gateway_service(struct gateway *gateway);
/* /v3/..., /v3beta/..., /openapi.json */
bool gateway_owns(const char *path);

#endif
