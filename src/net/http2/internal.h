/* Declares the internal interfaces of the HTTP/2 server. */
#ifndef CHORAD_HTTP2_INTERNAL_H
#define CHORAD_HTTP2_INTERNAL_H

#include "chorad/http2.h"

#include "chorad/base/budget.h"
#include "chorad/base/list.h"

#include <nghttp2/nghttp2.h>

/* ---- rate_limit.c: frame rate limits --------------------------------- */

/* The kinds of frames that are rate limited. */
enum guard_kind {
    GUARD_RESET,
    GUARD_PING,
    GUARD_SETTINGS,
    GUARD_EMPTY_DATA,
    GUARD_PRIORITY,
    GUARD_WINDOW_UPDATE,
    GUARD_UNKNOWN,
    GUARD_HEADERS, /* a header block that does not start a request */
    GUARD_INVALID, /* a frame that causes a stream error */
    GUARD_KINDS
};

/* Leaky buckets. Events fill them; time and the server's responses drain
 * them. */
struct guard {
    uint32_t level[GUARD_KINDS];
    uint32_t credit[GUARD_KINDS];
    uint64_t since_ns[GUARD_KINDS];
};

void guard_open(struct guard *guard, uint64_t now_ns);
/* Counts `weight` events of this kind. Returns false if the limit is
 * exceeded. */
bool guard_event(struct guard *guard, enum guard_kind kind, uint32_t weight,
                 uint64_t now_ns);
/* A response frame with `len` body bytes was sent. Clients react with window
 * updates, pings and resets. */
void guard_sent(struct guard *guard, size_t len);
/* A request arrived. Clients add a window update, a priority or an empty DATA
 * frame to each. */
void guard_requested(struct guard *guard);
/* A response ended. Its request may have had trailers. */
void guard_completed(struct guard *guard);
/* Counts the connection's end, and logs it at a bounded rate. */
void guard_ended(struct connection *connection, enum guard_kind kind);

/* ---- field.c: validation of request headers -------------------------- */

/* Flags for the headers that a request has had so far. */
enum field_seen {
    FIELD_METHOD = 1,
    FIELD_SCHEME = 2,
    FIELD_AUTHORITY = 4,
    FIELD_PATH = 8,
    FIELD_REGULAR = 16,
};

/* Validates the next header and updates *seen. False: the request is
 * malformed. */
bool field_check(unsigned *seen, struct bytes name, struct bytes value);
/* Parses a content-length header; for any other header, *length is UINT64_MAX.
 * Returns false if the value is invalid. */
bool field_length(struct bytes name, struct bytes value, uint64_t *length);
/* True if the request has the required method, scheme and path. */
bool field_is_whole(unsigned seen);

static inline struct bytes bytes_of_rcbuf(nghttp2_rcbuf *rcbuf)
{
    nghttp2_vec vec = nghttp2_rcbuf_get_buf(rcbuf);

    return bytes_of(vec.base, vec.len);
}

/* ---- frame_order.c: invalid frames that nghttp2 ignores -------------- */

#define ORDER_RESETS 16

struct order {
    int32_t newest;      /* the last stream that the client opened */
    int32_t newest_read; /* the last one that nghttp2 has seen */
    int32_t gap_from;    /* the last range of skipped IDs; 0: none */
    int32_t gap_to;
    int32_t forgotten; /* we may have reset any stream up to this one */
    int32_t resets[ORDER_RESETS]; /* the streams that we reset last */
    unsigned next;
    size_t skip; /* bytes until the next frame header */
    uint8_t head[13];
    uint8_t head_n;
    bool unread_reset; /* scanned a reset that nghttp2 has not yet seen */
};

void order_open(struct order *order);
/* Records that the server has reset the stream. */
void order_reset(struct order *order, int32_t id);
/* Tolerates frames for ignored streams from now on. A client keeps opening and
 * using streams until it receives the GOAWAY (RFC 9113, 6.8). */
void order_drain(struct order *order);
/* Scans the frame headers, and returns how many bytes may be passed to nghttp2
 * now; call order_read after passing them. *error is a connection error, or
 * NGHTTP2_NO_ERROR. */
size_t frame_order_check(struct order *order, nghttp2_session *ng,
                         const uint8_t *data, size_t len, uint32_t *error);
void order_read(struct order *order);

/* ---- the session ----------------------------------------------------- */

/* A piece of a body. */
struct piece {
    struct piece *next;
    struct shard *shard; /* allocated this piece */
    const uint8_t *data;
    size_t len;
    void (*release)(void *owner); /* NULL: the data is in `copy` */
    void *owner;
    struct http2_source *source; /* if set, produces the bytes; `len` is 0 */
    unsigned refs; /* one for the queue, one for each part being sent */
    bool ends_message;
    bool is_shared; /* `owner` is a struct budget_buffer */
    uint8_t copy[];
};

/* This many trailers need no allocation, which covers gRPC. */
#define TRAILERS_INLINE 4
/* This many headers are referenced in nghttp2's buffers, mostly in its HPACK
 * table. Further ones are copied. */
#define FIELDS_KEPT 12

struct kept_field {
    struct http2_field pub;
    nghttp2_rcbuf *name;
    nghttp2_rcbuf *value;
};

struct http2_stream {
    struct http2_session *session;
    int32_t id;
    const struct http2_handler *handler;
    void *arg; /* the handler's */
    void *user;
    struct arena arena; /* of fields beyond those kept, and of trailers */
    struct http2_field *fields;
    struct http2_field **fields_tail;
    uint32_t header_bytes;
    unsigned seen;     /* enum field_seen */
    uint64_t length;   /* content-length; UINT64_MAX: none */
    uint64_t received; /* body bytes so far */
    bool announced;    /* on_request has been called */
    bool remote_ended; /* on_end has been called, or can't be any more */
    bool responded;
    bool finished; /* http2_finish has been called */
    bool local_ended;
    bool deferred; /* nghttp2 waits for more of the body */
    bool reset;
    bool above; /* the queue reached an on_drained threshold */

    struct piece *head;
    struct piece **tail;
    struct piece *last;
    size_t bytes;
    size_t unread; /* bytes that sources have yet to produce */
    size_t messages;
    nghttp2_nv *trailers; /* `inline_trailers`, or in the arena */
    nghttp2_nv inline_trailers[TRAILERS_INLINE];
    size_t trailers_n;

    /* The request's flow control. */
    size_t unconsumed; /* bytes received since the window was checked */
    size_t buffered;   /* bytes of the message that the handler collects */
    size_t expected;   /* bytes requested with http2_expect */
    bool held;
    struct budget_reservation reservation;

    struct list in_all;
    struct list in_unsettled;
    bool unsettled;
    bool long_lived;
    size_t charged; /* to the budget, while it is unsettled */
    uint64_t opened_ns;
    uint64_t since_ns; /* when it became unsettled, or last had input */

    unsigned kept_n;
    struct kept_field kept[FIELDS_KEPT]; /* last: not zeroed at the start */
};

struct http2_session {
    nghttp2_session *ng;
    struct connection *connection;
    struct http2_config *config;
    struct guard guard;
    struct order order;
    struct shard_timer timer;  /* checks the timeouts */
    struct list all;           /* streams */
    struct http2_stream *last; /* cache of the last lookup by ID, or NULL */
    struct list unsettled;     /* streams awaiting input, longest idle first */
    struct budget_account *account;
    struct buf unparsed; /* input that waits while the account is throttled */
    size_t unparsed_at;
    struct shard_timer resume_timer;
    size_t streams_n;
    size_t backlog;            /* unsent body bytes of all streams */
    size_t shared_backlog;     /* in addition, those in shared buffers */
    uint64_t waited_ns;        /* when data last arrived for a waiting stream */
    struct budget_window wide; /* see window.c */
    uint64_t large_ns;         /* when a large message was last complete */
    uint64_t opened_ns;
    uint64_t quiet_until_ns; /* see http2_send_away; 0 once it may send */
    uint64_t block_ns;       /* start of the current header block; 0: none */
    int32_t block_id;        /* the stream of that block */
    uint64_t ping_ns;        /* the client's last ping */
    uint64_t own_ping_ns;    /* our unacknowledged ping; 0: none */
    unsigned strikes;        /* pings that came too soon */
    bool sent_since_ping;    /* headers or data */
    bool pings_allowed;      /* gRPC's keepalive policy does not apply */
    bool greeted;            /* the client's SETTINGS have arrived */
    bool draining;
    bool ending;
};

/* ---- stream.c: stream lifecycle -------------------------------------- */

struct http2_stream *stream_new(struct http2_session *session, int32_t id);
/* Calls on_closed if the handler has seen the stream, and frees the stream. */
void stream_close(struct http2_stream *stream, bool clean);
/* Adds a request header. Returns false if the headers exceed their size
 * limit. */
bool stream_add_field(struct http2_stream *stream, nghttp2_rcbuf *name,
                      nghttp2_rcbuf *value);
/* All fields have arrived: calls the handler. */
void stream_announce(struct http2_stream *stream);
void stream_data(struct http2_stream *stream, struct bytes data);
void stream_end(struct http2_stream *stream);
/* Returns the unsettled stream that has been idle longest, or NULL. */
static inline struct http2_stream *stream_oldest(
    const struct http2_session *session)
{
    struct list *first = list_first(&session->unsettled);

    return first != NULL
               ? container_of(first, struct http2_stream, in_unsettled)
               : NULL;
}
/* Removes the stream from the unsettled list; see http2_settle. */
void stream_settled(struct http2_stream *stream);
/* Restarts the stream's idle time. */
void stream_touch(struct http2_stream *stream);
/* Makes the stream unsettled, if it is not: it awaits more of its request. */
void stream_unsettled(struct http2_stream *stream);

/* ---- window.c: flow control of requests ------------------------------ */

/* The handler has received `len` more bytes. */
void window_consumed(struct http2_stream *stream, size_t len);
/* The client has acknowledged our SETTINGS. */
void window_acknowledged(struct http2_session *session);
/* Narrows a wide connection that has sent no large message for a long time. */
void window_expire(struct http2_session *session, uint64_t now_ns);

/* ---- body.c: responses ----------------------------------------------- */

extern const nghttp2_data_provider body_provider;
/* nghttp2_send_data_callback */
int body_send(nghttp2_session *ng, nghttp2_frame *frame, const uint8_t *head,
              size_t len, nghttp2_data_source *source, void *arg);
void body_close(struct http2_stream *stream);

/* ---- session.c ------------------------------------------------------- */

/* Returns the stream with this ID, or NULL. Caches the last lookup. */
struct http2_stream *session_stream(struct http2_session *session, int32_t id);

/* Passes input to nghttp2. False: the connection is closing, so further input
 * can be discarded. */
bool session_parse(struct http2_session *session, const uint8_t *data,
                   size_t len);

/* Sends GOAWAY with this code and text, and then closes the connection. */
void session_end(struct http2_session *session, uint32_t code,
                 const char *text);

/* ---- input.c --------------------------------------------------------- */

void input_open(struct http2_session *session);
void input_close(struct http2_session *session);
/* The protocol's `input`. */
void input_take(void *state, const uint8_t *data, size_t len);

static inline bool input_is_throttled(const struct http2_session *session)
{
    return session->unparsed.len > 0;
}

/* ---- settings.c: nghttp2 options and initial SETTINGS ---------------- */

/* Creates the nghttp2 options that all sessions share. Never NULL. */
nghttp2_option *greeting_option(void);
/* Sends the server's SETTINGS and sets the connection's window. */
void greeting_send(struct http2_session *session);

/* ---- memory.c -------------------------------------------------------- */

/* Returns the session's nghttp2 allocator, which uses the shard's block
 * cache. */
nghttp2_mem memory_of(struct http2_session *session);

/* ---- timeouts.c: timeouts and keepalive ------------------------------ */

void session_watch(struct http2_session *session);
/* Send a ping to the client, and handle its acknowledgement. `state` is the session. */
void session_ping(void *state);
void session_ping_returned(struct http2_session *session);
/* Applies gRPC's keepalive policy to a ping from the client. */
void session_pinged(struct http2_session *session);

#endif
