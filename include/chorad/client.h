/* Calls that go out: requests of etcd's v3 API to the servers of another
 * cluster, by gRPC's C core; over plain connections and TLS, with a name and a
 * password, to whichever of several servers answers.
 *
 * All of it blocks, for the times that are given. A client and its streams
 * belong to one thread at a time. */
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

/* Lent until client_close. Texts may be NULL or "". */
struct client_config {
    /* http://host:port is plain, https://host:port has TLS, and so have unix:
     * and unixs:. host:port has it if anything below is about TLS. */
    const char *const *endpoints;
    size_t n_endpoints;
    const char *cert_file; /* what is shown to the servers, in PEM */
    const char *key_file;
    const char *ca_file; /* NULL or "": the system's authorities */
    bool skip_verify;    /* any server's certificate will do */
    bool tls;            /* for host:port, even without the above */
    const char *user;    /* with both of them, calls are that user's */
    const char *password;
    int64_t connect_timeout_ns; /* of one attempt; 0: 20 s */
    int64_t keepalive_time_ns;  /* 10 s at least, which etcd's servers bear */
    int64_t keepalive_timeout_ns;
    bool no_retry;             /* a call fails with its first error */
    size_t max_response_bytes; /* 0: 4 MiB */
};

/* Connects to nobody yet. The files are checked here, and read for each
 * connection. ERR_* with etcd's text. */
int client_open(const struct client_config *config, struct client **out,
                struct errmsg *msg);
/* Its streams have been closed. NULL is fine. */
void client_close(struct client *client);

struct client_call {
    const char *method; /* "/etcdserverpb.KV/Range" */
    const ProtobufCMessage *request;
    const ProtobufCMessageDescriptor *response_type;
    int64_t timeout_ns;
    struct arena *arena; /* of the answer */
    /* Optional, for client_call. Another thread sets it to end the call with
     * ERR_CANCELED within a second. */
    const atomic_bool *canceled;
};

/* Asks one server after the other until one can answer, for the time given; so
 * a request has to bear being carried out twice. *answer is set on success.
 *
 * An error that the server has answered is the one of the table with that text,
 * else ERR_TOOBIG for a message over either side's limit, else ERR_IO.
 * ERR_DEADLINE: no server responded in time; the message has the cause.
 * ERR_AUTH_FAILED: of whichever call, the name or the password is wrong. */
int client_call(struct client *client, const struct client_call *call,
                ProtobufCMessage **response, struct errmsg *msg);

/* Begins a stream by one request, at the server that answered last. The time is
 * for a log-in, if there is one to make. */
int client_stream_open(struct client *client, const struct client_call *call,
                       struct client_stream **out, struct errmsg *msg);
/* The next answer. ERR_AGAIN: none came in time, and the stream goes on; any
 * other error is its end. */
int client_stream_next(struct client_stream *stream,
                       const struct client_call *call,
                       ProtobufCMessage **response, struct errmsg *msg);
void client_stream_close(struct client_stream *stream);

#endif
