/* Converts between JSON and protobuf wire bytes by protojson's rules, as etcd's
 * gateway configures them: names as declared or in lowerCamel, bytes as base64,
 * 64-bit numbers as strings, unknown fields and enum names dropped, zero values
 * omitted. It uses protobuf-c's descriptors and no intermediate struct. Pure.
 *
 * Error texts are those that etcd's gateway answers with. They can quote the whole
 * of what was wrong, and are therefore appended to a buffer, without a NUL.
 *
 * Maps, groups, extensions, numbers with a fraction and google.protobuf's own
 * messages aren't known: the API has none. */
#ifndef CHORAD_PROTOJSON_H
#define CHORAD_PROTOJSON_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <protobuf-c/protobuf-c.h>

/* ---- where a value ends --------------------------------------------- */

/* The deepest nesting of objects and arrays, as in Go. */
#define PROTOJSON_DEPTH_MAX 10000

/* Looks for the end of the next value in a stream, as the Decoder of Go's
 * encoding/json does. Zeroed memory is at the beginning; it needs no closing. */
struct protojson_scan {
    uint8_t state;
    uint8_t letter; /* of a word, the next one */
    bool begun;     /* something other than space has come */
    bool key;       /* the text is a member's name */
    uint16_t depth; /* open objects and arrays */
    uint8_t arrays[PROTOJSON_DEPTH_MAX / 8]; /* a bit for each: is an array */
};

enum protojson_found {
    PROTOJSON_MORE,  /* all of it was taken, and the value goes on */
    PROTOJSON_VALUE, /* it ended; `scan` is ready for the next */
    PROTOJSON_BAD,   /* it can't be JSON, nor what follows */
};

/* Takes bytes up to the end of a value; `used` says how many. All that were used
 * for a value, space before it included, are what protojson_to_wire takes. */
enum protojson_found protojson_scan(struct protojson_scan *scan,
                                    struct bytes in, size_t *used,
                                    struct errmsg *msg);

/* The stream has ended. PROTOJSON_VALUE: with a value that only this could end (a
 * number); PROTOJSON_MORE: with nothing but space; PROTOJSON_BAD: in the
 * middle of one. */
enum protojson_found protojson_scan_end(const struct protojson_scan *scan,
                                        struct errmsg *msg);

/* ---- from JSON ------------------------------------------------------ */

/* Members and elements of a message, those within others included. Empty ones take
 * two bytes and as much time as others; only a transaction has many of any use, and
 * one with more is refused as etcd refuses too many operations. */
#define PROTOJSON_VALUES_MAX ((size_t)128 * 1024)

/* The value that `json` begins with, space before it or not, as wire bytes, appended
 * to `wire`; what follows it isn't looked at. ERR_INVALID: `error` has the text and
 * `wire` what it held before. */
int protojson_to_wire(const ProtobufCMessageDescriptor *type, struct bytes json,
                      struct buf *wire, struct buf *error);

/* The same for the body of a request that is one message: where there is nothing but
 * space, that is the empty message. */
int protojson_body_to_wire(const ProtobufCMessageDescriptor *type,
                           struct bytes body, struct buf *wire,
                           struct buf *error);

/* ---- to JSON -------------------------------------------------------- */

/* Wire bytes as JSON, appended to `json`. Fields have to come in the order of their
 * numbers, as protobuf-c and our own encoders write them (Go's puts a oneof's behind
 * all others). ERR_MALFORMED for what is no such message or has a text that isn't
 * UTF-8; `json` holds what it held before. */
int protojson_from_wire(const ProtobufCMessageDescriptor *type,
                        struct bytes wire, struct buf *json);

/* A text in quotes; ERR_MALFORMED as above. */
int protojson_text(struct bytes text, struct buf *json);

/* How far a message is written. */
struct protojson_members {
    const ProtobufCMessageDescriptor *type;
    unsigned depth; /* how many messages enclose it */
    unsigned next;  /* the first of the type's fields that may come */
    bool begun;
    bool open;   /* in the array of a repeated field */
    bool chosen; /* the oneof has a value; no message has two of them */
};

/* A long message whose wire bytes come in parts, cut anywhere. */
struct protojson_writer {
    struct protojson_members members; /* of the innermost open message */
    uint64_t end; /* its end in the wire bytes; UINT64_MAX for the outermost */
    uint64_t offset;   /* wire bytes that have been converted */
    struct buf outer;  /* the members and ends of the enclosing messages */
    struct buf unread; /* wire bytes from `offset` on */
};

/* `writer` may be uninitialised memory. Appends what can be written already. */
void protojson_begin(struct protojson_writer *writer,
                     const ProtobufCMessageDescriptor *type, struct buf *json);
/* Appends the fields that `part` completes, at any depth. After ERR_MALFORMED the
 * writer can only be closed. */
int protojson_write(struct protojson_writer *writer, struct bytes part,
                    struct buf *json);
/* The message has ended. ERR_MALFORMED where it ended within a field. */
int protojson_end(struct protojson_writer *writer, struct buf *json);
/* Gives its memory back, at any time; twice is fine. */
void protojson_close(struct protojson_writer *writer);

#endif
