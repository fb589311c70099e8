/* Parses HTTP/1.1 messages (RFC 9112). Pure: bytes in, events out.
 *
 * The reader splits the input into lines and data. llhttp checks the syntax of
 * each complete line, and decides what follows it. The library receives only
 * unfolded lines that end in CRLF, so it runs in its strict mode, and the
 * result does not depend on how the input is split between reads.
 *
 *   START -> FIELDS -+------------------------------> END
 *                    +-> DATA ----------------------> END
 *                    `-> CHUNK_SIZE -> TRAILERS ----> END
 *                         ^      `-> DATA -> CHUNK_END
 *                         `----------------------'
 */
#ifndef CHORAD_HTTP1_H
#define CHORAD_HTTP1_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The limits on the size of a head and on its number of fields. A head that
 * exceeds them is malformed. */
#define HTTP1_HEAD_MAX ((size_t)32 << 10)
#define HTTP1_FIELDS_MAX 128
/* The limit on the text of a chunk's size, and on all trailers together. It is
 * that of Go's server. */
#define HTTP1_CHUNK_FRAMING_MAX ((size_t)4 << 10)
/* The limit on a chunk's size line with its extensions, which are not stored. */
#define HTTP1_CHUNK_LINE_MAX ((size_t)64 << 10)

/* A callback stops the parser by returning a nonzero value. */
struct http1_events {
    int (*head)(void *arg);
    int (*body)(void *arg, struct bytes part);
    int (*whole)(void *arg);
};

/* The plain-text response to a rejected request. Nothing more is read from that
 * connection. */
struct http1_fault {
    const char *status; /* "501 Not Implemented" */
    const char *text;
};

/* Offsets of two NUL-terminated strings in the reader's `text`. */
struct http1_field {
    uint32_t name;
    uint32_t value;
};

enum http1_type { HTTP1_REQUEST, HTTP1_RESPONSE };

/* The part of a message that the next byte belongs to. */
enum http1_part {
    HTTP1_START, /* the request line or the status line */
    HTTP1_FIELDS,
    HTTP1_DATA,
    HTTP1_CHUNK_SIZE,
    HTTP1_CHUNK_END, /* the CRLF after a chunk's data */
    HTTP1_TRAILERS,
    /* The message's last byte is parsed, but not yet reported as consumed. A
     * caller that has paused the reader therefore calls it again. */
    HTTP1_END
};

enum http1_line_state {
    HTTP1_LINE_OPEN,
    HTTP1_LINE_AFTER_CR,
    HTTP1_LINE_MAY_CONTINUE, /* the next line may be folded into this field */
    HTTP1_LINE_COMPLETE
};

struct http1_reader {
    enum http1_type type;
    const struct http1_events *events;
    void *arg;
    struct http1_parser *parser;
    enum http1_part part;
    enum http1_line_state line_state;
    struct buf line;  /* the current line, without its line end */
    size_t lines_len; /* the bytes that count against the size limit */
    /* The method, the target, the names and the values, each NUL-terminated. */
    struct buf text;
    struct http1_field *fields;
    size_t fields_n;
    size_t fields_cap;
    bool paused;
    bool begun; /* a message has started */
    bool whole;

    /* These are valid from the `head` event until http1_next. */
    unsigned major, minor; /* the HTTP version */
    unsigned status;       /* of a response */
    bool chunked;
    bool has_body;   /* chunked, or with a nonzero Content-Length */
    bool upgrade;    /* CONNECT, or a request to switch protocols */
    bool keep_alive; /* another message may follow this one */
    /* The unread bytes of the body, or of the current chunk. UINT64_MAX if the
     * end of the connection delimits the body. */
    uint64_t left;

    const struct http1_fault *fault; /* of a message that is malformed */
};

void http1_reader_init(struct http1_reader *r, enum http1_type type,
                       const struct http1_events *events, void *arg);
/* Also accepts a reader that is zeroed or already closed. */
void http1_reader_close(struct http1_reader *r);

/* Parses until the input is consumed, a message is complete, or a callback
 * stops or pauses the parser. Sets *used to the bytes consumed. Returns 0, a
 * callback's result, or ERR_MALFORMED, which also sets `fault`.
 * After an error, do not read again. After a complete message, call http1_next
 * first. */
int http1_read(struct http1_reader *r, struct bytes in, size_t *used);
/* Call it from a callback: http1_read returns after that callback, and the next
 * call resumes there. */
static inline void http1_pause(struct http1_reader *r)
{
    r->paused = true;
}
/* Reports the end of the connection, which completes a response that has no
 * length. */
void http1_read_end(struct http1_reader *r);
/* Prepares for the next message, after a complete one. */
void http1_next(struct http1_reader *r);

/* Returns the value of the first header with this name, ignoring case, or "".
 * Like all strings below, it is valid until http1_next. */
const char *http1_value(const struct http1_reader *r, const char *name);
/* Returns the number of headers with this name. */
size_t http1_count(const struct http1_reader *r, const char *name);
/* Returns a request's method. */
const char *http1_method(const struct http1_reader *r);
/* Returns a request's path and query, also for the absolute form
 * "http://host/path". */
const char *http1_target(const struct http1_reader *r);
/* True if the message is chunked or has a nonzero Content-Length. */
static inline bool http1_has_body(const struct http1_reader *r)
{
    return r->has_body;
}

/* Returns the reason phrase of a status that the server sends, or "". */
const char *http1_reason(unsigned status);

/* ---- rejected requests ----------------------------------------------- */

/* False if the rejected input does not even begin like an HTTP/1 request: with
 * a method, and then a path, a URL or a version. */
bool http1_is_request(const struct http1_reader *r);
/* Returns the error text of Go's chunked reader for a rejected body. */
const char *http1_body_error(const struct http1_reader *r);
/* Appends the complete HTTP response for `fault`. */
void http1_put_fault(struct buf *out, const struct http1_fault *fault);

#endif
