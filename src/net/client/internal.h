/* Declares the internal interfaces of the gRPC client. */
#ifndef CHORAD_CLIENT_INTERNAL_H
#define CHORAD_CLIENT_INTERNAL_H

#include "chorad/client.h"
#include "core.h"

/* ---- servers ---- */

struct endpoint {
    char *target;      /* in gRPC's syntax: "dns:///host:port" */
    char *authority;   /* "host:port" if the host is a name, otherwise NULL */
    char *server_name; /* expected in its certificate; NULL: the host */
    bool tls;
};

/* Parses an endpoint. `tls` applies if it has no scheme. Fails with
 * ERR_INVALID. */
int endpoint_parse(const char *text, bool tls, struct endpoint *out,
                   struct errmsg *msg);
void endpoint_close(struct endpoint *endpoint);

struct name_lookup;

/* Starts to resolve an endpoint's authority. */
struct name_lookup *name_lookup_start(const char *authority);
/* Sets *target to the addresses in gRPC's syntax; the lookup owns that text.
 * ERR_DEADLINE: the lookup is still running. ERR_BUSY: it has failed. */
int name_lookup_wait(struct name_lookup *lookup, uint64_t deadline_ns,
                     const char **target, struct errmsg *msg);
/* Does not wait for a running lookup. Accepts NULL. */
void name_lookup_close(struct name_lookup *lookup);

/* Validates the certificate, key and CA files. Errors have etcd's messages. */
int credentials_check(const struct client_config *config, struct errmsg *msg);
/* Creates channel credentials from the current files. The caller releases
 * them. */
grpc_channel_credentials *credentials_new(const struct client_config *config,
                                          bool tls);

/* Creates a channel to `target`: the endpoint's own, or the result of its lookup. The
 * channel makes one connection attempt at its first call. */
grpc_channel *channel_open(const struct client_config *config,
                           const struct endpoint *endpoint, const char *target);
/* Receives gRPC's log lines for all clients, and records TLS handshake
 * errors. */
void channel_on_log(struct core_log_record *args);
/* Returns and clears the latest TLS handshake error, or NULL. The caller frees
 * it. */
char *channel_error(void);

/* ---- one call to one server ---- */

enum attempt_step {
    ATTEMPT_SENT,     /* request sent, response headers received */
    ATTEMPT_RECEIVED, /* a message or the end of the stream received */
    ATTEMPT_ENDED,
    ATTEMPT_STEPS,
};

struct attempt {
    grpc_completion_queue *queue;
    grpc_call *call;
    bool pending[ATTEMPT_STEPS]; /* started; the addresses are gRPC's tags */
    grpc_metadata_array initial;
    grpc_metadata_array trailing;
    grpc_status_code status;
    grpc_slice details;
    grpc_byte_buffer *message; /* received, or NULL */
};

#define NO_DEADLINE UINT64_MAX

/* attempt_open creates the call; deadlines use clock_mono_ns. attempt_send
 * sends the request, with `token` unless that is NULL or "". If `last` is true,
 * it also half-closes the call. */
void attempt_open(struct attempt *attempt, grpc_channel *channel,
                  const char *method, uint64_t deadline_ns);
void attempt_send(struct attempt *attempt, const ProtobufCMessage *request,
                  const char *token, bool last);
/* Sends a further message. False: the previous one is still pending at the deadline. */
bool attempt_send_more(struct attempt *attempt, const ProtobufCMessage *request,
                       uint64_t deadline_ns);
/* Cancels any pending operations and frees the call. */
void attempt_close(struct attempt *attempt);

/* Waits for the next message. ERR_AGAIN: none arrived in time; call again.
 * ERR_MALFORMED: it cannot be decoded. ERR_NOTFOUND: the stream has ended; see
 * attempt_end. */
int attempt_receive(struct attempt *attempt, const struct client_call *call,
                    uint64_t deadline_ns, ProtobufCMessage **response);
/* Waits for the call's status until the deadline. True if it has arrived. */
bool attempt_has_ended(struct attempt *attempt, uint64_t deadline_ns);
/* Waits for the call's status. Returns 0, or the matching error with its
 * message. */
int attempt_end(struct attempt *attempt, struct errmsg *msg);

/* client.c: sends a unary call with the channel and the token of the last client_call, to which
 * the server must have responded. */
void client_begin_attempt(struct client *client, const struct client_call *call,
                          struct attempt *attempt);
/* Waits for the outcome, and closes the attempt. After a transient error, the client has no
 * channel until the next client_call. */
int client_finish_attempt(struct client *client, const struct client_call *call,
                          struct attempt *attempt, ProtobufCMessage **response);

/* roots.c: returns the path of a PEM file with the system's CAs, which the first call reads.
 * NULL leaves the choice to gRPC: there are none, /proc is missing, or
 * GRPC_NOT_USE_SYSTEM_SSL_ROOTS is set. Any thread. */
const char *roots_path(void);

#endif
