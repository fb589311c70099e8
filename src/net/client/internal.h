/* Declares the internal interfaces of the gRPC client. */
#ifndef CHORAD_CLIENT_INTERNAL_H
#define CHORAD_CLIENT_INTERNAL_H

#include "chorad/client.h"
#include "core.h"

/* ---- servers ---- */

struct endpoint {
    char *target;      /* as gRPC has it: "dns:///host:port" */
    char *server_name; /* in its certificate; NULL: the host */
    bool tls;
};

/* `tls` is what a text without a scheme means. ERR_INVALID with a text. */
int endpoint_parse(const char *text, bool tls, struct endpoint *out,
                   struct errmsg *msg);
void endpoint_close(struct endpoint *endpoint);

/* Whether the files can be used; ERR_* with etcd's text. */
int credentials_check(const struct client_config *config, struct errmsg *msg);
/* What a connection is made with, files as they are now; to be released. */
grpc_channel_credentials *credentials_new(const struct client_config *config,
                                          bool tls);

/* A connection that is made with the first call, by one attempt. */
grpc_channel *channel_open(const struct client_config *config,
                           const struct endpoint *endpoint);
/* gRPC's own log lines, of all clients. */
void channel_on_log(struct core_log_record *args);
/* Why a handshake has failed since the last question, in fresh memory; NULL:
 * none has. */
char *channel_error(void);

/* ---- one call to one server ---- */

enum attempt_step {
    ATTEMPT_SENT,     /* the request; the answer's header has come */
    ATTEMPT_RECEIVED, /* a message, or nothing more */
    ATTEMPT_ENDED,
    ATTEMPT_STEPS,
};

struct attempt {
    grpc_completion_queue *queue;
    grpc_call *call;
    bool pending[ATTEMPT_STEPS]; /* begun; their addresses are the tags */
    grpc_metadata_array initial;
    grpc_metadata_array trailing;
    grpc_status_code status;
    grpc_slice details;
    grpc_byte_buffer *message; /* received, or NULL */
};

#define NO_DEADLINE UINT64_MAX

/* Sends the request, with the token unless that is NULL or "". Deadlines are
 * clock_mono_ns's. `last`: no other message follows. */
void attempt_open(struct attempt *attempt, grpc_channel *channel,
                  const char *method, uint64_t deadline_ns);
void attempt_send(struct attempt *attempt, const ProtobufCMessage *request,
                  const char *token, bool last);
/* Gives up what is under way. */
void attempt_close(struct attempt *attempt);

/* Waits for the next message. ERR_AGAIN: none in time; to be called again.
 * ERR_MALFORMED. ERR_NOTFOUND: there are no more, see attempt_end. */
int attempt_receive(struct attempt *attempt, const struct client_call *call,
                    uint64_t deadline_ns, ProtobufCMessage **response);
/* Waits for the end until the deadline at most. */
bool attempt_has_ended(struct attempt *attempt, uint64_t deadline_ns);
/* Waits for the end. 0, or the error that it is, with its text. */
int attempt_end(struct attempt *attempt, struct errmsg *msg);

#endif
