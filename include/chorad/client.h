/* Makes outgoing gRPC calls, such as etcd v3 requests to another cluster, with
 * gRPC's C core. Supports plaintext, TLS, password authentication, and failover
 * between endpoints.
 *
 * Calls block for up to their timeout. One thread at a time may use a client
 * and its streams. */
#ifndef CHORAD_CLIENT_H
#define CHORAD_CLIENT_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct client;
struct client_stream;

/* Borrowed until client_close. Strings may be NULL or "". */
struct client_config {
    /* http://host:port and unix: are plaintext; https://host:port and unixs:
     * use TLS. A bare host:port uses TLS if any TLS option below is set. */
    const char *const *endpoints;
    size_t n_endpoints;
    const char *cert_file; /* the client certificate, in PEM */
    const char *key_file;
    const char *ca_file; /* NULL or "": the system's CAs */
    bool skip_verify;    /* accept any server certificate */
    bool tls;            /* use TLS for a bare host:port in any case */
    const char *user;    /* authenticates if `password` is set too */
    const char *password;
    int64_t connect_timeout_ns; /* of one attempt; 0: 20 s */
    int64_t keepalive_time_ns;  /* raised to 10 s, which etcd tolerates */
    int64_t keepalive_timeout_ns;
    bool no_retry;             /* a call fails with its first error */
    size_t max_response_bytes; /* 0: 4 MiB */
};

/* Returns whether a bare host:port uses TLS. */
bool client_config_has_tls(const struct client_config *config);

/* Loads gRPC's library, for callers that must report its absence before they open a
 * client. ERR_IO if it is not installed. */
int client_load_library(struct errmsg *msg);

/* Creates a client without connecting. The files are validated here, and read
 * again for each connection. Errors have etcd's messages. */
int client_open(const struct client_config *config, struct client **out,
                struct errmsg *msg);
/* Frees the client, whose streams must be closed. Accepts NULL. */
void client_close(struct client *client);

struct client_call {
    const char *method; /* "/etcdserverpb.KV/Range" */
    const ProtobufCMessage *request;
    const ProtobufCMessageDescriptor *response_type;
    int64_t timeout_ns;
    struct arena *arena; /* holds the response */
    /* Optional. Another thread sets it to end the call with ERR_CANCELED within
     * a second. An open stream ignores it. */
    const atomic_bool *canceled;
};

/* Makes a unary call, trying the endpoints in order until one responds or the
 * timeout expires. The request may therefore execute more than once. Sets
 * *response on success.
 *
 * A server's error maps to the entry in base/err.h with the same message, else
 * to ERR_TOOBIG for a message over either side's limit, else to ERR_UNSUPPORTED
 * for an unknown method, else to ERR_IO.
 * ERR_BUSY, only with `no_retry`: the server is unavailable.
 * ERR_DEADLINE: no server responded in time; the message has the cause.
 * ERR_AUTH_FAILED, from any call: the user name or password is wrong. */
int client_call(struct client *client, const struct client_call *call,
                ProtobufCMessage **response, struct errmsg *msg);

/* The most calls of a batch that are in flight at once. */
#define CLIENT_BATCH_WINDOW 64

/* Calls of one method that do not depend on each other. The callbacks must not use the client. */
struct client_batch {
    /* It has no request, and its timeout is for each call. */
    struct client_call call;
    size_t count;
    /* Returns a request, which must stay valid until the next callback. It may be asked for the
     * same one again. */
    const ProtobufCMessage *(*request)(void *arg, size_t index);
    /* Receives the responses in order, and may reset the call's arena. An error ends the batch. */
    int (*take)(void *arg, size_t index, ProtobufCMessage *response,
                struct errmsg *msg);
    /* Optional. This error, such as ERR_USER_NOT_FOUND, is passed to `take` as a NULL response. */
    int absent_err;
    void *arg;
};

/* Makes the calls concurrently, and stops at the first one that fails. Later calls may have
 * executed by then. A failed call is repeated even with `no_retry`, so the method should only
 * read. */
int client_call_batch(struct client *client, const struct client_batch *batch,
                      struct errmsg *msg);

/* Opens a stream with one request, at the endpoint that responded last. The
 * timeout applies only to authentication and to resolving the name. */
int client_stream_open(struct client *client, const struct client_call *call,
                       struct client_stream **out, struct errmsg *msg);
/* Queues another request, after the stream's first response has arrived. ERR_DEADLINE: the
 * previous one could not be sent in time. client_stream_next reports a stream that has failed. */
int client_stream_send(struct client_stream *stream,
                       const struct client_call *call, struct errmsg *msg);
/* Waits for the next response. ERR_AGAIN: none arrived in time, and the stream
 * remains open. Any other error ends the stream. */
int client_stream_next(struct client_stream *stream,
                       const struct client_call *call,
                       ProtobufCMessage **response, struct errmsg *msg);
void client_stream_close(struct client_stream *stream);

#endif
