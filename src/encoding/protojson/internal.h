/* Declares what the files of this module share. */
#ifndef CHORAD_PROTOJSON_INTERNAL_H
#define CHORAD_PROTOJSON_INTERNAL_H

#include "chorad/protojson.h"

/* ---- texts and numbers ---------------------------------------------- */

/* At most so many bytes. */
#define DECIMAL_MAX 20

/* Put decimal digits at `at` and return their end. */
uint8_t *put_unsigned(uint8_t *at, uint64_t value);
uint8_t *put_signed(uint8_t *at, int64_t value);

/* ---- to JSON -------------------------------------------------------- */

/* Appends the members that `wire`, whole fields of a message, makes. */
int write_members(struct protojson_members *members, struct bytes wire,
                  struct buf *json);
/* Starts the nested message in field `number`, whose fields go to `inner`. ERR_AGAIN,
 * with nothing written, if that field is not a message. */
int open_members(struct protojson_members *members, uint32_t number,
                 struct protojson_members *inner, struct buf *json);
/* Ends a message. */
void close_members(struct protojson_members *members, struct buf *json);

/* ---- from JSON ------------------------------------------------------ */

/* A value that becomes wire bytes. What fails returns ERR_INVALID and leaves
 * `error` empty where the JSON itself is wrong: protojson_scan has the text. */
struct reader {
    const uint8_t *begin; /* lines and columns are counted from here */
    const uint8_t *at;
    const uint8_t *end;
    struct buf *wire;
    struct buf *error;
    struct buf levels;   /* struct level: open objects and arrays */
    struct buf lengths;  /* struct length: of messages within messages */
    size_t lengths_size; /* bytes that those take when they are put in */
    struct buf text;     /* the last text, where it had escapes */
    size_t values;       /* so many have begun */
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
    struct bytes raw;  /* as it stands there */
    struct bytes text; /* without quotes and escapes; until the next token */
};

void reader_skip_space(struct reader *r);
/* Reads what begins at `at`, where no space may be. */
int reader_token(struct reader *r, struct token *token);
/* The same where a text has to be. */
int reader_text(struct reader *r, struct token *token);

/* ---- numbers -------------------------------------------------------- */

/* A number of JSON in parts, without the zeros that say nothing. */
struct number {
    bool negative;
    bool has_exponent;
    struct bytes whole;
    struct bytes fraction;
    struct bytes exponent; /* with its sign */
};

/* Reads one up to `end` and returns where it ended, NULL where there is none. */
const uint8_t *number_read(struct number *number, const uint8_t *at,
                           const uint8_t *end);
/* Its magnitude; false where it isn't whole or doesn't fit. 1e2 and 10.0 are. */
bool number_magnitude(const struct number *number, uint64_t *out);

/* ---- fields --------------------------------------------------------- */

/* By the declared name or by the same in lowerCamel, NULL where there is none. */
const ProtobufCFieldDescriptor *field_by_name(
    const ProtobufCMessageDescriptor *type, struct bytes name);
/* Appends the name in lowerCamel. */
void field_append_camel(struct buf *out, const ProtobufCFieldDescriptor *field);
/* A zero that is set differs from one that isn't. */
bool field_has_presence(const ProtobufCFieldDescriptor *field);
/* Many of it go into one field of the wire. */
bool field_is_packed(const ProtobufCFieldDescriptor *field);
void wire_put_key(struct buf *wire, const ProtobufCFieldDescriptor *field,
                  unsigned wire_type);
void wire_put_varint(struct buf *wire, uint64_t value);
/* Reads a token and appends it as a value of such a field, which is no message;
 * with the field's key unless it is packed. */
int scalar_to_wire(struct reader *r, const ProtobufCFieldDescriptor *field);

/* ---- errors --------------------------------------------------------- */

/* Begins a text about the token at `at`; the caller appends the rest to
 * `r->error`. Returns ERR_INVALID. */
int refuse_at(struct reader *r, const uint8_t *at, const char *what);
int refuse_token(struct reader *r, const struct token *token);

#endif
