/* Declares the internal interfaces of the gRPC server: calls and their
 * transports. */
#ifndef CHORAD_GRPC_INTERNAL_H
#define CHORAD_GRPC_INTERNAL_H

#include "chorad/base/budget.h"
#include "chorad/base/check.h"
#include "chorad/base/list.h"
#include "chorad/base/metrics.h"
#include "chorad/base/top_list.h"
#include "chorad/grpc.h"
#include "chorad/http2.h"

#include <pthread.h>
#include <stdatomic.h>

#define RPC_CODES 17

struct call;

/* Each message starts with a compression flag and a four-byte length. */
#define PREFIX_BYTES ((size_t)5)

static inline void put_prefix(uint8_t *to, size_t len)
{
    CHECK(len <= UINT32_MAX);
    to[0] = 0;
    to[1] = (uint8_t)(len >> 24);
    to[2] = (uint8_t)(len >> 16);
    to[3] = (uint8_t)(len >> 8);
    to[4] = (uint8_t)len;
}

/* A counter that only its shard's thread writes. Any thread may read it. */
typedef _Atomic uint64_t counter;

static inline void count(counter *c, uint64_t n)
{
    uint64_t now = atomic_load_explicit(c, memory_order_relaxed);

    atomic_store_explicit(c, now + n, memory_order_relaxed);
}

static inline uint64_t counted(const counter *c)
{
    return atomic_load_explicit(c, memory_order_relaxed);
}

/* One method on one shard. */
struct slot {
    const struct rpc_service *service;
    const struct rpc_method *method;
    unsigned index;   /* of the method in the server */
    counter started;  /* calls */
    counter received; /* messages */
    counter sent;     /* messages */
    counter handled[RPC_CODES];
    struct metric_histogram *seconds; /* NULL unless extensive */
    bool shown;                       /* its metrics are registered */
};

/* The state of splitting a request body into messages. */
struct incoming {
    uint8_t prefix[PREFIX_BYTES];
    uint8_t prefix_n;
    bool compressed;
    bool expected;      /* memory has been requested with `expect` */
    size_t len;         /* of the current message */
    struct buf body;    /* its bytes so far, if it arrives in pieces */
    struct buf backlog; /* bytes received while the handler is not reading */
    size_t backlog_at;  /* its first bytes have been read */
};

/* Unsent responses: of the call, and of its whole connection. */
struct backlog {
    size_t bytes;
    size_t messages;
    size_t connection_bytes;
};

/* Carries a call: an HTTP/2 stream, an in-process caller, or a stub that
 * discards output after the client has left. */
struct transport {
    /* Reserves memory for buffering a message of `len` bytes; 0 releases it. */
    void (*expect)(struct call *call, size_t len);
    /* Applies backpressure to the client while `hold` is true. */
    void (*hold)(struct call *call, bool hold);
    /* Sends the pieces, `len` bytes in total, as one message; see rpc_send. */
    void (*send)(struct call *call, const struct rpc_piece *pieces, size_t n,
                 size_t len);
    /* Sends one message: the buffer, then the bytes of `source`, which may be
     * NULL. Takes ownership of both. */
    void (*send_taken)(struct call *call, struct buf taken,
                       struct http2_source *source);
    /* Sends the status; `text` may be NULL. The transport then detaches from a
     * unary call, or later reports a stream's end with rpc_call_closed. */
    void (*end)(struct call *call, int code, const char *text);
    struct backlog (*backlog)(const struct call *call);
    /* As rpc_peer, but the transport owns the string. */
    const char *(*peer)(const struct call *call);
    /* The client's connection, or NULL. */
    struct connection *(*connection)(const struct call *call);
};

extern const struct transport transport_http2;
extern const struct transport transport_gone;

enum encoding { ENCODING_NONE, ENCODING_GZIP };

struct call_load {
    struct top_name client;
    struct top_name prefix;     /* empty: the request has no key */
    struct top_amounts pending; /* not yet added to the shard's lists */
};

/* The lists are NULL without rpc_load_enable. */
struct shard_load {
    struct top_list *clients;
    struct top_list *prefixes;
    uint64_t seed; /* the same on all shards */
    uint64_t since_ns;
};

struct call {
    struct rpc_call pub; /* the part that services see; see call_of */
    struct slot *slot;
    const struct transport *transport;
    union { /* the transport's handle */
        struct http2_stream *stream;
        struct rpc_local *local;
    };
    struct incoming in;
    enum encoding encoding;
    struct bytes encoding_name; /* as sent; drop_long_fields may clear it */
    struct bytes content_type;  /* as sent; drop_long_fields may shorten it */
    struct shard_timer due;     /* its deadline */
    unsigned holds;             /* rpc_hold, and one for the call's life */
    int err;               /* given to rpc_fail or rpc_finish, otherwise 0 */
    bool started;          /* the handler has been called */
    bool has_request;      /* unary, server stream: the message has arrived */
    bool is_redirectable;  /* see struct rpc_metadata; always true on HTTP/2 */
    atomic_bool cancelled; /* worker threads read it through rpc_cancelled */
    bool ended;            /* ended, but kept by rpc_hold */
    bool completed;        /* unary: the response has been given */
    bool responded;        /* HTTP/2: response headers have been sent */
    bool malformed;        /* HTTP/2: the request headers are invalid */
    bool finishing;        /* stream: rpc_finish has been called */
    bool half_closed;
    bool end_seen; /* the client's last byte has arrived */
    bool paused;
    bool delivering; /* inside on_message */
    size_t charged;  /* to the memory budget */
    char *peer;
    struct call_load load;
    struct list link;  /* in the shard's list of open calls */
    struct call *next; /* in its pool */
};

#define RPC_API_VERSION_SIZE 65

struct api_version {
    char text[RPC_API_VERSION_SIZE];
    size_t len;
    struct metric *unary;
    struct metric *stream;
};

#define RPC_API_VERSIONS 16

struct rpc_shard {
    struct rpc_server *server;
    struct shard *shard;
    unsigned index;
    void *local;
    struct slot *slots;
    struct slot **by_path; /* hash table, open addressing */
    struct queue posted;
    bool announced;         /* `run_posted` has run; `posted` may be taken */
    struct queue_node *due; /* taken out of `posted`, to be run next */
    struct loop_task run_posted;
    struct loop_task run_rest; /* continues in the next loop iteration */
    bool rest_posted;
    struct buf scratch; /* rpc_scratch */
    struct buf joined;  /* the parts of a message that are copied */
    struct list open;   /* calls */
    size_t streams;     /* open HTTP/2 streams and in-process calls */
    size_t held;        /* calls that are over but held */
    struct call *idle;  /* the pool */
    size_t idle_n;
    counter open_n;
    counter bytes_in;
    counter bytes_out;
    struct shard_load load;
    struct api_version versions[RPC_API_VERSIONS];
    size_t versions_n;
    struct loop_task drain_task;
    struct loop_task cancel_task;
    struct loop_task notice_task;
    atomic_uint
        notices; /* enum stream_notice; not 0 while that task is posted */
    bool draining;
    bool quiet; /* draining and without calls */
};

struct rpc_server {
    void (*_Atomic visit)(struct rpc_call *call); /* see rpc_visit_calls */
    struct rpc_config config;
    struct http2_config http2;
    struct rpc_shard *shards;
    unsigned shards_n;
    unsigned methods_n;
    unsigned paths_n;     /* size of by_path, a power of two */
    struct slot *methods; /* a template for each shard's */
    struct series *series;
    size_t series_n;
    atomic_bool draining;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    unsigned quiet_n; /* drained shards without calls */
};

static inline struct call *call_of(const struct rpc_call *pub)
{
    return container_of(pub, struct call, pub);
}

/* ---- shard.c --------------------------------------------------------- */

void shard_drain(struct rpc_shard *shard);
/* Aborts every connection of the shard. */
void shard_cancel(struct rpc_shard *shard);
/* Does this shard's part of rpc_leader_lost, rpc_redirect_streams or rpc_visit_calls. */
enum stream_notice {
    NOTICE_LEADER_LOST = 1,
    NOTICE_REDIRECT = 2,
    NOTICE_VISIT = 4
};
void shard_notify_streams(struct rpc_shard *shard, enum stream_notice notice);
/* Notifies rpc_stop, once, if the shard has no open or held calls and no
 * streams. Call it only while the shard is draining, after each of those
 * ends. */
void shard_check_quiet(struct rpc_shard *shard);
void shard_posts_init(struct rpc_shard *shard);
/* Runs all posted tasks, without a time limit. */
void shard_run_all(struct rpc_shard *shard);

/* ---- path.c ---------------------------------------------------------- */

/* Makes the shard's slots and the table of their paths. */
void paths_open(struct rpc_shard *shard);
/* The method of ":path", or NULL. */
struct slot *path_find(struct rpc_shard *shard, struct bytes path);
/* Writes the error message for an unknown path. */
void path_describe(const struct rpc_server *server, struct bytes path,
                   char *text, size_t size);

/* ---- request.c: from a stream to a call ------------------------------ */

extern const struct http2_handler grpc_handler;

/* ---- message.c ------------------------------------------------------- */

/* Processes request bytes. Empty `data` resumes reading after a pause. */
void message_input(struct call *call, struct bytes data);
/* Processes one complete message, given without its prefix. */
void message_whole(struct call *call, struct bytes message);
/* Handles the end of the request, which may be inside a message. */
void message_end(struct call *call);
void message_close(struct call *call);

/* ---- call.c ---------------------------------------------------------- */

struct call *rpc_call_new(struct rpc_shard *shard, struct slot *slot,
                          const struct transport *transport,
                          struct budget_account *account);
/* Fails a call to a method without `open` with Unimplemented. */
void rpc_call_unserved(struct call *call);
/* Checks the call and starts its handler. Called when the request has arrived,
 * or when a bidi stream opens. */
void rpc_call_begin(struct call *call);
/* Calls the method's on_drain, if any, at shutdown. */
void rpc_call_drain(struct call *call);
/* Counts and reports the status; `text` may be NULL. */
void rpc_call_handled(struct call *call, int status, const char *text);
/* Ends the call. Its memory is released with the last hold. */
void rpc_call_end(struct call *call);
void rpc_call_close_pool(struct rpc_shard *shard);
/* Marks a unary call as cancelled, and calls its on_cancel, if any. */
void rpc_call_cancel(struct call *call);
/* Handles the closing of the transport. `clean`: everything was sent, including
 * the status. */
void rpc_call_closed(struct call *call, bool clean);

/* ---- memory.c -------------------------------------------------------- */

void call_account_open(struct call *call, struct budget_account *account);
/* Charges what the call holds now. ERR_TOO_MANY_REQUESTS if that has grown and
 * the budget is exceeded; the caller ends the call. */
int call_account_update(struct call *call);
void call_account_close(struct call *call);

/* ---- load.c ---------------------------------------------------------- */

/* Call it once the transport can name the peer. */
void call_load_open(struct call *call);
/* Counts what is pending, after a stream has received or sent a message. */
void call_load_flush(struct call *call);
void call_load_close(struct call *call);

/* ---- inflate.c ------------------------------------------------------- */

/* Unpacks a gzip message into the arena: 0, ERR_TOOBIG when it is longer than
 * `max`, ERR_MALFORMED, ERR_NOMEM. */
int inflate_message(struct bytes packed, struct arena *arena, size_t max,
                    struct bytes *bytes);

/* ---- metadata.c ------------------------------------------------------ */

/* Reads the call's metadata from the headers. Returns 0, or -1 with the reason
 * in `text`. */
int metadata_read(struct call *call, const struct http2_field *fields,
                  char *text, size_t size);
/* Copies a trace header to *kept, if tracing is on and the header is not too long. */
void metadata_keep_trace(struct call *call, struct bytes *kept,
                         struct bytes value);
/* Counts the call and applies the rules that all calls share. Returns 0 or the
 * error to respond with. */
int metadata_check(struct call *call);
/* True for "application/grpc", with or without a subtype. */
bool metadata_is_grpc(struct bytes content_type);
/* The value of the first field of that name; data is NULL without one. */
struct bytes metadata_find(const struct http2_field *fields, const char *name);

/* ---- transport_http2.c ------------------------------------------------- */

/* Sends a trailers-only response. `http_status` is a literal, and `type` is the
 * request's content type. */
void respond_only(struct http2_stream *stream, const char *http_status,
                  struct bytes type, int code, const char *text);

/* ---- stream.c -------------------------------------------------------- */

/* True if the stream is neither cancelled nor finishing. */
bool stream_is_open(const struct call *call);
/* Calls the method's on_drained, if any, unless the stream is ending. */
void stream_notify_drained(struct call *call);
/* As rpc_call_closed. */
void stream_closed(struct call *call, bool clean);

/* ---- metrics.c ------------------------------------------------------- */

void rpc_metrics_open(struct rpc_server *server);
void rpc_metrics_close(struct rpc_server *server);
void rpc_metrics_show(struct slot *slot, struct rpc_server *server);
void rpc_metrics_api_version(struct call *call);

/* The gRPC status with which a call fails because of `err`. */
int rpc_status_of(const struct rpc_call *pub, int err);

/* ---- redirect.c ---- */

/* Refuses a call to a member that serves no clients. Only a call that is not redirectable
 * gets the reason. */
void redirect_new_call(struct call *call, const char *reason);
/* Keeps the client from reopening the stream on the same connection, if `err` means that it
 * should try another member. Call it before the stream's status is sent. */
void redirect_connection(struct call *call, int err);
/* Does this shard's part of rpc_redirect_streams. */
void redirect_shard_streams(struct rpc_shard *shard);

#endif
