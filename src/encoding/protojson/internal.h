/* Declares what the files of this module share. */
#ifndef CHORAD_PROTOJSON_INTERNAL_H
#define CHORAD_PROTOJSON_INTERNAL_H

#include "chorad/protojson.h"

/* ---- texts and numbers ---------------------------------------------- */

/* The longest decimal form of a 64-bit integer, in bytes. */
#define DECIMAL_MAX 20

/* Write decimal digits at `at` and return their end. */
uint8_t *put_unsigned(uint8_t *at, uint64_t value);
uint8_t *put_signed(uint8_t *at, int64_t value);

/* ---- to JSON -------------------------------------------------------- */

/* Appends the JSON members for `wire`, which must hold complete fields. */
int write_members(struct protojson_members *members, struct bytes wire,
                  struct buf *json);
/* Starts the nested message in field `number`, whose fields go to `inner`. ERR_AGAIN,
 * with nothing written, if that field is not a message. */
int open_members(struct protojson_members *members, uint32_t number,
                 struct protojson_members *inner, struct buf *json);
/* Ends a message. */
void close_members(struct protojson_members *members, struct buf *json);

/* ---- from JSON ------------------------------------------------------ */

/* The state of a conversion from JSON to wire bytes. Functions fail with
 * ERR_INVALID. For a syntax error they leave `error` empty, because
 * protojson_scan supplies that message. */
struct reader {
    const uint8_t *begin; /* lines and columns are counted from here */
    const uint8_t *at;
    const uint8_t *end;
    struct buf *wire;
    struct buf *error;
    struct buf levels;   /* struct level: open objects and arrays */
    struct buf lengths;  /* struct length: of messages within messages */
    size_t lengths_size; /* total encoded size of those lengths */
    struct buf text;     /* the last string, unescaped, if it had escapes */
    size_t values;       /* members and elements begun so far */
};

/* ---- tokens --------------------------------------------------------- */

enum token_kind {
    TOKEN_OPEN, /* { or [ */
    TOKEN_TEXT,
    TOKEN_NUMBER,
    TOKEN_TRUE,
    TOKEN_FALSE,
    TOKEN_NULL,
};

struct token {
    enum token_kind kind;
    struct bytes raw;  /* as in the input */
    struct bytes text; /* unquoted and unescaped; valid until the next token */
};

void reader_skip_space(struct reader *r);
/* Reads the token at `r->at`. White space must have been skipped. */
int reader_token(struct reader *r, struct token *token);
/* Like reader_token, but the token must be a string. */
int reader_text(struct reader *r, struct token *token);

/* ---- numbers -------------------------------------------------------- */

/* The parts of a JSON number, without insignificant zeros. */
struct number {
    bool negative;
    bool has_exponent;
    struct bytes whole;
    struct bytes fraction;
    struct bytes exponent; /* with its sign */
};

/* Parses a number between `at` and `end`. Returns its end, or NULL if there is
 * none. */
const uint8_t *number_read(struct number *number, const uint8_t *at,
                           const uint8_t *end);
/* Stores the absolute value. False if it is not an integer or exceeds 64 bits;
 * 1e2 and 10.0 are integers. */
bool number_magnitude(const struct number *number, uint64_t *out);

/* ---- fields --------------------------------------------------------- */

/* Returns the field with this declared or lowerCamel name, or NULL. */
const ProtobufCFieldDescriptor *field_by_name(
    const ProtobufCMessageDescriptor *type, struct bytes name);
/* Appends the name in lowerCamel. */
void field_append_camel(struct buf *out, const ProtobufCFieldDescriptor *field);
/* True if the field distinguishes an explicit zero from being unset. */
bool field_has_presence(const ProtobufCFieldDescriptor *field);
/* True if the field is repeated and uses the packed encoding. */
bool field_is_packed(const ProtobufCFieldDescriptor *field);
void wire_put_key(struct buf *wire, const ProtobufCFieldDescriptor *field,
                  unsigned wire_type);
void wire_put_varint(struct buf *wire, uint64_t value);
/* Reads a token and appends it as a value of `field`, which must not be a
 * message. Includes the field's key unless the field is packed. */
int scalar_to_wire(struct reader *r, const ProtobufCFieldDescriptor *field);

/* ---- errors --------------------------------------------------------- */

/* Starts an error message with the line and column of `at`; the caller appends
 * the rest to `r->error`. Returns ERR_INVALID. */
int refuse_at(struct reader *r, const uint8_t *at, const char *what);
int refuse_token(struct reader *r, const struct token *token);

#endif
