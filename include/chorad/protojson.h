/* Converts between JSON and protobuf wire bytes by protojson's rules, as etcd's
 * gateway configures them: names as declared or in lowerCamel, bytes as base64,
 * 64-bit numbers as strings, unknown fields and enum names dropped, zero values
 * omitted. It uses protobuf-c's descriptors and no intermediate struct. Pure.
 *
 * Error messages are those of etcd's gateway. They can quote invalid input of
 * any length, and are therefore appended to a buffer, without a NUL.
 *
 * Maps, groups, extensions, floating-point fields and google.protobuf's
 * well-known types are not supported, because the API has none. */
#ifndef CHORAD_PROTOJSON_H
#define CHORAD_PROTOJSON_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <protobuf-c/protobuf-c.h>

/* ---- finding the end of a value ------------------------------------- */

/* The deepest nesting of objects and arrays, as in Go. */
#define PROTOJSON_DEPTH_MAX 10000

/* The state of a search for the end of the next value in a stream, as in Go's
 * json.Decoder. Zeroed memory is the initial state; it needs no closing. */
struct protojson_scan {
    uint8_t state;
    uint8_t letter; /* next letter of true, false or null */
    bool begun;     /* a byte other than white space has been read */
    bool key;       /* the current string is a member name */
    uint16_t depth; /* open objects and arrays */
    uint8_t arrays[PROTOJSON_DEPTH_MAX / 8]; /* bit per level: is an array */
};

enum protojson_found {
    PROTOJSON_MORE,  /* all input was consumed; the value is incomplete */
    PROTOJSON_VALUE, /* the value ended; `scan` is ready for the next */
    PROTOJSON_BAD,   /* invalid JSON; the stream cannot continue */
};

/* Consumes bytes up to the end of a value, and sets *used to their number. All
 * bytes consumed for one value, including leading white space, form the input
 * of protojson_to_wire. */
enum protojson_found protojson_scan(struct protojson_scan *scan,
                                    struct bytes in, size_t *used,
                                    struct errmsg *msg);

/* Handles the end of the stream. Returns PROTOJSON_VALUE if that completes a
 * value (a number), PROTOJSON_MORE if only white space was pending, and
 * PROTOJSON_BAD if a value is truncated. */
enum protojson_found protojson_scan_end(const struct protojson_scan *scan,
                                        struct errmsg *msg);

/* ---- from JSON ------------------------------------------------------ */

/* The limit on members and array elements in a message, at all depths. Empty
 * ones take two bytes but as much time as others. */
#define PROTOJSON_VALUES_MAX ((size_t)128 * 1024)

/* Converts the first value in `json` and appends the wire bytes to `wire`.
 * Ignores leading white space and trailing text. On ERR_INVALID, `error` has
 * the message and `wire` is unchanged. */
int protojson_to_wire(const ProtobufCMessageDescriptor *type, struct bytes json,
                      struct buf *wire, struct buf *error);

/* Like protojson_to_wire, for a request body with one message. An empty or
 * blank body is the empty message. */
int protojson_body_to_wire(const ProtobufCMessageDescriptor *type,
                           struct bytes body, struct buf *wire,
                           struct buf *error);

/* ---- to JSON -------------------------------------------------------- */

/* Converts wire bytes and appends the JSON to `json`. Fields must be ordered by
 * number, as protobuf-c and chorad's encoders write them (Go's encoder writes
 * oneof fields last). ERR_MALFORMED if the message is invalid or a string is
 * not UTF-8; `json` is then unchanged. */
int protojson_from_wire(const ProtobufCMessageDescriptor *type,
                        struct bytes wire, struct buf *json);

/* Appends `text` as a JSON string. ERR_MALFORMED if it is not UTF-8. */
int protojson_text(struct bytes text, struct buf *json);

/* The progress of writing one message as JSON. */
struct protojson_members {
    const ProtobufCMessageDescriptor *type;
    unsigned depth; /* how many messages enclose it */
    unsigned next;  /* index of the first field that may still follow */
    bool begun;
    bool open;   /* in the array of a repeated field */
    bool chosen; /* the oneof is set; no message has two oneofs */
};

/* Converts a long message whose wire bytes arrive in parts, split at any
 * byte. */
struct protojson_writer {
    struct protojson_members members; /* of the innermost open message */
    uint64_t end; /* its end in the wire bytes; UINT64_MAX for the outermost */
    uint64_t offset;   /* wire bytes that have been converted */
    struct buf outer;  /* the members and ends of the enclosing messages */
    struct buf unread; /* wire bytes from `offset` on */
};

/* Initialises `writer` and appends the start of the JSON. */
void protojson_begin(struct protojson_writer *writer,
                     const ProtobufCMessageDescriptor *type, struct buf *json);
/* Appends the fields that `part` completes, at any depth. After ERR_MALFORMED the
 * writer can only be closed. */
int protojson_write(struct protojson_writer *writer, struct bytes part,
                    struct buf *json);
/* Appends the end of the JSON. ERR_MALFORMED if the input ended within a
 * field. */
int protojson_end(struct protojson_writer *writer, struct buf *json);
/* Frees the writer's memory. May be called at any time, and more than once. */
void protojson_close(struct protojson_writer *writer);

#endif
