/* Declares the internal interfaces of the HTTP/2 server. */
#ifndef CHORAD_HTTP2_INTERNAL_H
#define CHORAD_HTTP2_INTERNAL_H

#include "chorad/http2.h"

#include "chorad/base/budget.h"
#include "chorad/base/list.h"

#include <nghttp2/nghttp2.h>

/* ---- rate_limit.c: what abuse costs --------------------------------------- */

/* What a client may do only so often. */
enum guard_kind {
    GUARD_RESET,
    GUARD_PING,
    GUARD_SETTINGS,
    GUARD_EMPTY_DATA,
    GUARD_PRIORITY,
    GUARD_WINDOW_UPDATE,
    GUARD_UNKNOWN,
    GUARD_HEADERS, /* a header block that is no request */
    GUARD_INVALID, /* a frame that breaks a rule, and its stream only */
    GUARD_KINDS
};

/* Leaky buckets: each event fills one up, time and our own traffic drain it. */
struct guard {
    uint32_t level[GUARD_KINDS];
    uint32_t credit[GUARD_KINDS];
    uint64_t since_ns[GUARD_KINDS];
};

void guard_open(struct guard *guard, uint64_t now_ns);
/* Once more of that kind, or what is as much work as `weight` of them: false
 * when it is too much. */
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

/* ---- field.c: what a request's fields may be ------------------------- */

/* Bits of what has come of a request so far. */
enum field_seen {
    FIELD_METHOD = 1,
    FIELD_SCHEME = 2,
    FIELD_AUTHORITY = 4,
    FIELD_PATH = 8,
    FIELD_REGULAR = 16,
};

/* False: a request with that field behind those seen is malformed. */
bool field_check(unsigned *seen, struct bytes name, struct bytes value);
/* What content-length says; UINT64_MAX for another field. False: it says
 * nothing that could be a length. */
bool field_length(struct bytes name, struct bytes value, uint64_t *length);
/* A request has to have a method, a scheme and a path. */
bool field_is_whole(unsigned seen);

static inline struct bytes bytes_of_rcbuf(nghttp2_rcbuf *rcbuf)
{
    nghttp2_vec vec = nghttp2_rcbuf_get_buf(rcbuf);

    return bytes_of(vec.base, vec.len);
}

/* ---- frame_order.c: frames that the library passes over -------------------- */

#define ORDER_RESETS 16

struct order {
    int32_t newest;      /* the last stream that the client opened */
    int32_t newest_read; /* of those that the library knows of */
    int32_t gap_from;    /* those it skipped last; 0: none */
    int32_t gap_to;
    int32_t forgotten; /* we may have reset any stream up to this one */
    int32_t resets[ORDER_RESETS]; /* those we have reset last */
    unsigned next;
    size_t skip; /* bytes up to the next frame's head */
    uint8_t head[13];
    uint8_t head_n;
    bool unread_reset; /* looked at a reset that the library hasn't had */
};

void order_open(struct order *order);
/* We have reset the stream. */
void order_reset(struct order *order, int32_t id);
/* No more streams are taken: until it hears of that the client goes on with
 * those that it opens (RFC 9113, 6.8). */
void order_drain(struct order *order);
/* Looks at the frames' heads: how many of the bytes the library may be given
 * now; order_read when it has had them. `error` ends the connection, or is
 * NGHTTP2_NO_ERROR. */
size_t frame_order_check(struct order *order, nghttp2_session *ng,
                         const uint8_t *data, size_t len, uint32_t *error);
void order_read(struct order *order);

/* ---- the session ----------------------------------------------------- */

/* A piece of a body. */
struct piece {
    struct piece *next;
    struct shard *shard; /* whose memory it is */
    const uint8_t *data;
    size_t len;
    void (*release)(void *owner); /* NULL: `copy` */
    void *owner;
    struct http2_source
        *source;   /* not NULL: it makes the bytes, and `len` is 0 */
    unsigned refs; /* one for the queue, one for each part on its way */
    bool ends_message;
    bool is_shared; /* `owner` is a struct budget_buffer */
    uint8_t copy[];
};

#define TRAILERS_MAX 4
/* Fields that are kept where the library has them, which for most is its table
 * of what came before; more than that many are copied. */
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
    uint64_t length;   /* of the body, as announced; UINT64_MAX: not */
    uint64_t received; /* of it */
    bool announced;    /* on_request has been called */
    bool remote_ended; /* on_end has been called, or can't be any more */
    bool responded;
    bool finished; /* http2_finish has been called */
    bool local_ended;
    bool deferred; /* nghttp2 waits for more of the body */
    bool reset;
    bool above; /* has been over the marks of on_drained */

    struct piece *head;
    struct piece **tail;
    struct piece *last;
    size_t bytes;
    size_t unread; /* bytes that sources have yet to make */
    size_t messages;
    nghttp2_nv trailers[TRAILERS_MAX];
    size_t trailers_n;

    /* The request's flow control. */
    size_t unconsumed; /* bytes that the client may not send again yet */
    size_t expected;   /* bytes of room asked for */
    bool held;
    bool waiting; /* for room */
    struct list in_waiting;
    struct budget_reservation reservation;

    struct list in_all;
    struct list in_unsettled;
    bool unsettled;
    bool long_lived;
    size_t charged; /* to the budget, while it is unsettled */
    uint64_t opened_ns;
    uint64_t since_ns; /* unsettled, or heard of last */

    unsigned kept_n;
    struct kept_field kept[FIELDS_KEPT]; /* last: not zeroed at the start */
};

struct http2_session {
    nghttp2_session *ng;
    struct connection *connection;
    const struct http2_config *config;
    struct guard guard;
    struct order order;
    struct shard_timer timer;  /* looks after what takes too long */
    struct list all;           /* streams */
    struct http2_stream *last; /* asked for by its id; a guess, or NULL */
    struct list unsettled; /* whose client has yet to do something, oldest first
                            */
    struct budget_account *account;
    struct buf unparsed; /* input that waits while the account is throttled */
    size_t unparsed_at;
    struct shard_timer resume_timer;
    size_t streams_n;
    size_t room_taken;
    size_t backlog;        /* bytes of all streams' bodies that wait, and */
    size_t shared_backlog; /* in addition, those in shared buffers */
    struct list waiting;   /* for room, first come */
    uint64_t opened_ns;
    uint64_t block_ns;    /* when the header block under way began; 0: none */
    uint64_t ping_ns;     /* the client's last ping */
    uint64_t own_ping_ns; /* ours that isn't answered; 0: none */
    unsigned strikes;     /* pings that came too soon */
    bool sent_since_ping; /* fields or a body */
    bool pings_allowed;   /* gRPC's keepalive policy does not apply */
    bool greeted;         /* the client's settings have come */
    bool draining;
    bool ending;
};

/* ---- stream.c: their life -------------------------------------------- */

struct http2_stream *stream_new(struct http2_session *session, int32_t id);
/* Tells the handler and frees it. */
void stream_close(struct http2_stream *stream, bool clean);
/* A field of the request came in. False: that was too much. */
bool stream_add_field(struct http2_stream *stream, nghttp2_rcbuf *name,
                      nghttp2_rcbuf *value);
/* All fields have arrived: calls the handler. */
void stream_announce(struct http2_stream *stream);
void stream_data(struct http2_stream *stream, struct bytes data);
void stream_end(struct http2_stream *stream);
/* The unsettled one that has been idle for longest, or NULL. */
static inline struct http2_stream *stream_oldest(
    const struct http2_session *session)
{
    struct list *first = list_first(&session->unsettled);

    return first != NULL
               ? container_of(first, struct http2_stream, in_unsettled)
               : NULL;
}
/* Takes it out of the list of the unsettled. */
void stream_settled(struct http2_stream *stream);
/* It isn't the one that has been idle for longest any more. */
void stream_touch(struct http2_stream *stream);
/* It was answered, and its client has yet to end its request. */
void stream_unsettled(struct http2_stream *stream);

/* ---- body.c: what is sent -------------------------------------------- */

extern const nghttp2_data_provider body_provider;
/* nghttp2_send_data_callback */
int body_send(nghttp2_session *ng, nghttp2_frame *frame, const uint8_t *head,
              size_t len, nghttp2_data_source *source, void *arg);
void body_close(struct http2_stream *stream);

/* ---- session.c ------------------------------------------------------- */

/* The stream of that id, which mostly is the one asked for last; or NULL. */
struct http2_stream *session_stream(struct http2_session *session, int32_t id);

/* False: the connection is ending, and further input is of no use. */
bool session_parse(struct http2_session *session, const uint8_t *data,
                   size_t len);

/* GOAWAY with that code and text; the connection ends behind it. */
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

/* ---- settings.c: what is said before the first request --------------- */

/* For all sessions. Never NULL. */
nghttp2_option *greeting_option(void);
/* Our settings, and the connection's window. */
void greeting_send(struct http2_session *session);

/* ---- memory.c -------------------------------------------------------- */

/* Where the library has its memory from for this session. */
nghttp2_mem memory_of(struct http2_session *session);

/* ---- timeouts.c: what takes too long ------------------------------------ */

void session_watch(struct http2_session *session);
/* A ping came. */
void session_pinged(struct http2_session *session);

#endif
