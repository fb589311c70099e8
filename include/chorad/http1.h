/* Parses HTTP/1.1 messages (RFC 9112) with http_parser. Adds checks where that
 * is too lenient, so that two parsers cannot disagree about where a message
 * ends. Pure: bytes in, events out. */
#ifndef CHORAD_HTTP1_H
#define CHORAD_HTTP1_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <http_parser.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The limits on the total size of a head's target, names and values, and on its
 * number of fields. A head that exceeds them is malformed. */
#define HTTP1_HEAD_MAX ((size_t)32 << 10)
#define HTTP1_FIELDS_MAX 128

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

struct http1_reader {
    http_parser parser;
    const struct http1_events *events;
    void *arg;
    struct buf text; /* the target, names and values, each NUL-terminated */
    struct http1_field *fields;
    size_t fields_n;
    size_t fields_cap;
    enum { HTTP1_NOTHING, HTTP1_TARGET, HTTP1_NAME, HTTP1_VALUE } part;
    /* The element after which the parser has paused. */
    enum {
        HTTP1_GOES_ON,
        HTTP1_HEAD,
        HTTP1_CHUNK_SIZE,
        HTTP1_CHUNK,
        HTTP1_CHUNKS
    } at_end;
    bool in_chunk_size;
    uint8_t last;  /* final byte of the previous input */
    bool too_long; /* the head exceeds a limit */
    bool begun;    /* a message has started */
    bool head_done;
    bool whole;
    bool keep_alive;                 /* another message may follow this one */
    int stopped;                     /* a callback's nonzero result */
    const struct http1_fault *fault; /* of a request that is malformed */
};

void http1_reader_init(struct http1_reader *r, enum http_parser_type type,
                       const struct http1_events *events, void *arg);
void http1_reader_close(struct http1_reader *r);

/* Parses until the input is consumed, a message is complete, or a callback
 * stops or pauses the parser. Sets *used to the bytes consumed. Returns 0, a
 * callback's result, or ERR_MALFORMED, which for a request also sets `fault`.
 * After an error, do not read again. */
int http1_read(struct http1_reader *r, struct bytes in, size_t *used);
/* Call it from a callback: http1_read returns after that callback, and the next
 * call resumes there. */
static inline void http1_pause(struct http1_reader *r)
{
    http_parser_pause(&r->parser, 1);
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
static inline const char *http1_method(const struct http1_reader *r)
{
    return http_method_str((enum http_method)r->parser.method);
}
/* Returns a request's path and query, also for the absolute form
 * "http://host/path". */
const char *http1_target(const struct http1_reader *r);
/* True if the message is chunked or has a nonzero Content-Length. */
bool http1_has_body(const struct http1_reader *r);

/* ---- rejected requests ----------------------------------------------- */

/* Validates a complete request head. Returns NULL if it is acceptable. */
const struct http1_fault *http1_head_fault(const struct http1_reader *r);
/* Returns the fault for a parser error anywhere in a request. */
const struct http1_fault *http1_error_fault(const struct http1_reader *r,
                                            enum http_errno error);
/* Appends the complete HTTP response for `fault`. */
void http1_put_fault(struct buf *out, const struct http1_fault *fault);

#endif
