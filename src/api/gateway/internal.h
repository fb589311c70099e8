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
    struct websocket_config sockets;
    struct http_service front;  /* finds out what is asked */
    struct http_service unary;  /* and hands over to these */
    struct http_service stream; /* lines by HTTP */
};

static inline struct gateway *gateway_of(const struct http_exchange *x)
{
    return http_arg(x);
}

/* ---- head.c: what the request's fields say --------------------------- */

/* What the path calls, with etcd's older prefix, too. */
const struct gateway_path *head_path(const struct http_exchange *x);

/* The call's metadata, borrowed from the exchange. False: the gateway refuses
 * the request; `error` has the text, and `code` that of gRPC. */
bool head_metadata(struct http_exchange *x, struct rpc_metadata *metadata,
                   int *code, struct buf *error);

/* ---- response.c: whole answers ----------------------------------------- */

/* JSON that a method has answered with. */
void gateway_respond_json(struct http_exchange *x, struct bytes json);
/* The head of a longer one, or of lines. */
enum response_fields {
    RESPONSE_BARE,        /* a stream without a line */
    RESPONSE_TYPE,        /* JSON */
    RESPONSE_FROM_METHOD, /* and gRPC's own type */
};
void response_begin(struct http_exchange *x, unsigned status,
                    enum response_fields fields);
/* How far a request had come when it failed, which etcd's answers show to clients
 * that take fields behind the body. */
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

/* Answers a request for a websocket. */
void socket_accept(struct http_exchange *x);
struct websocket_config socket_config(size_t message_max);

#endif
