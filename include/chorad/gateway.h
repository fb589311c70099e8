/* Implements etcd's JSON gateway, which serves the v3 API over HTTP, and its
 * OpenAPI description. A request's JSON is converted to a message, an
 * in-process call (grpc_local.h) handles it, and the response is converted back
 * to JSON. A stream's messages are lines or WebSocket messages. */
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
