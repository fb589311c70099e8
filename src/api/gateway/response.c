/* Writes gateway responses with etcd's headers and framing. */
#include "internal.h"

#include <string.h>

/* A longer body is sent without Content-Length, as in etcd over HTTP/1. Go's
 * server buffers this many bytes, and sets that header only if the whole body
 * is still buffered when the handler returns. */
#define LENGTH_MAX 2048

static const struct http_field method_fields[] = {
    {"content-type", "application/json"},
    {"grpc-metadata-content-type", "application/grpc"},
};

static bool takes_trailers(struct http_exchange *x)
{
    return strcasestr(http_value(x, "te"), "trailers") != NULL;
}

static void respond_in_chunks(struct http_exchange *x,
                              struct http_response *response,
                              const char *trailer)
{
    struct bytes body = response->body;

    response->body = (struct bytes){0};
    http_begin(x, response);
    http_send(x, body);
    if (trailer != NULL)
        http_add_field(x, trailer, "application/grpc");
    http_end(x);
}

void gateway_respond_json(struct http_exchange *x, struct bytes json)
{
    struct http_response response = {
        .status = 200, .fields = method_fields, .fields_n = 2, .body = json};

    if (json.len > LENGTH_MAX || takes_trailers(x))
        respond_in_chunks(x, &response, NULL);
    else
        http_respond(x, &response);
}

void response_begin(struct http_exchange *x, unsigned status,
                    enum response_fields fields)
{
    http_begin(x, &(struct http_response){.status = status,
                                          .fields = method_fields,
                                          .fields_n = (size_t)fields});
}

/* As in etcd, a client that accepts trailers gets a Grpc-Trailer-Content-Type
 * trailer with a method's error. In gRPC, such an error is a trailers-only
 * response, so its content type is a trailer. */
static void respond_failure(struct http_exchange *x, enum failed_at at,
                            struct http_response *response,
                            struct http_field *trailer)
{
    if (at == FAILED_HEAD || !takes_trailers(x)) {
        if (response->body.len > LENGTH_MAX)
            respond_in_chunks(x, response, NULL);
        else
            http_respond(x, response);
        return;
    }
    if (at == FAILED_METHOD) {
        *trailer = (struct http_field){"trailer", "Grpc-Trailer-Content-Type"};
        response->fields_n++;
    }
    respond_in_chunks(x, response,
                      at == FAILED_METHOD ? "grpc-trailer-content-type" : NULL);
}

void gateway_respond_error(struct http_exchange *x, enum failed_at at,
                           int grpc_code, struct bytes text)
{
    struct http_field fields[3] = {method_fields[0]};
    struct http_response response = {.fields = fields, .fields_n = 1};
    struct buf json = {0};
    struct buf reason = {0};

    response.status = rpc_http_status(grpc_code);
    if (status_print(&json, grpc_code, text) < 0)
        response.status = 500;
    if (grpc_code == GRPC_UNAUTHENTICATED) {
        buf_append(&reason, text.data, text.len);
        buf_append(&reason, "", 1);
        fields[response.fields_n++] =
            (struct http_field){"www-authenticate", (char *)reason.data};
    }
    response.body = bytes_of(json.data, json.len);
    respond_failure(x, at, &response, &fields[response.fields_n]);
    buf_close(&json);
    buf_close(&reason);
}
