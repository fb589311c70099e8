/* Declares what the gateway's files share: the request head, and the two ways
 * to call a method: unary, or with a stream of JSON. */
#ifndef CHORAD_GATEWAY_INTERNAL_H
#define CHORAD_GATEWAY_INTERNAL_H

#include "chorad/gateway.h"
#include "chorad/grpc_local.h"
#include "chorad/protojson.h"
#include "chorad/websocket.h"
#include "paths.h"
#include "status.h"

#define OPENAPI_PATH "/openapi.json"

struct gateway {
    struct rpc_server *server;
    size_t body_max;
    bool redirects_clients;
    struct websocket_config sockets;
    struct http_service front;  /* dispatches each request */
    struct http_service unary;  /* serves unary methods */
    struct http_service stream; /* serves streams as JSON lines */
};

static inline struct gateway *gateway_of(const struct http_exchange *x)
{
    return http_arg(x);
}

/* ---- head.c: the request's path and headers ---- */

/* Returns the method for the request's path, or NULL. Also accepts /v3beta/. */
const struct gateway_path *head_path(const struct http_exchange *x);

/* Fills in the call's metadata, which borrows from the exchange. Returns false for
 * an invalid header, with the message in `error` and the gRPC code in `code`. */
bool head_metadata(struct http_exchange *x, struct rpc_metadata *metadata,
                   int *code, struct buf *error);

/* ---- redirect_by_closing.c: making the client try another member ---- */

/* False for an operator's calls, which ask about this member and need its reason. */
bool redirect_is_possible(const struct gateway *gateway,
                          const struct gateway_path *path);
/* Returns whether the call's rpc_local_error means that only another member can serve it. */
bool redirect_is_due(const struct gateway_path *path, int err);

/* ---- response.c: HTTP responses ---- */

/* Sends a method's JSON response with status 200. */
void gateway_respond_json(struct http_exchange *x, struct bytes json);
/* The headers that response_begin sends for a long or streamed response. */
enum response_fields {
    RESPONSE_BARE,        /* none, for an empty stream */
    RESPONSE_TYPE,        /* content-type */
    RESPONSE_FROM_METHOD, /* also grpc-metadata-content-type */
};
void response_begin(struct http_exchange *x, unsigned status,
                    enum response_fields fields);
/* The stage at which a request failed. As in etcd, it determines the response's
 * framing and trailers for clients that accept trailers. */
enum failed_at {
    FAILED_HEAD,
    FAILED_BODY,
    FAILED_METHOD,
};
void gateway_respond_error(struct http_exchange *x, enum failed_at at,
                           int grpc_code, struct bytes text);

/* ---- the services ---------------------------------------------------- */

extern const struct http_handler unary_handler;
extern const struct http_handler lines_handler;

/* Handles a WebSocket upgrade request. */
void socket_accept(struct http_exchange *x);
struct websocket_config socket_config(size_t message_max);

#endif
