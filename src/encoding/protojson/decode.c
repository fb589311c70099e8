/* Converts JSON to protobuf wire bytes in one pass. Nesting uses the heap, not
 * the stack: 40 bytes for each level, and 16 for each nested message. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/pb.h"

#include <string.h>

/* An open object or array. */
struct decode_level {
    const ProtobufCMessageDescriptor *type; /* of an object; NULL: skipped */
    const ProtobufCFieldDescriptor *field;  /* of an array; NULL: skipped */
    uint64_t seen; /* a bit for each of the type's fields */
    size_t length; /* its index in `lengths`, or NO_LENGTH */
    bool array;
    bool begun;  /* the next member or element needs a comma */
    bool chosen; /* the oneof has a value */
};

#define NO_LENGTH SIZE_MAX
#define FIELDS_MAX 64

/* ---- lengths -------------------------------------------------------- */

/* A pending length prefix. A field's length, and so the size of its varint, is
 * known only at the field's end. lengths_put therefore inserts all prefixes in
 * one final pass. The entries are ordered by `at`. */
struct length {
    size_t at; /* where it belongs in `wire` */
    /* The length. Until length_end, it holds lengths_size as of length_open. */
    size_t value;
};

static size_t length_open(struct reader *r)
{
    struct length length = {r->wire->len, r->lengths_size};

    buf_append(&r->lengths, &length, sizeof(length));
    return r->lengths.len / sizeof(length) - 1;
}

/* The cast is safe, because malloc has aligned the buffer. */
static struct length *length_at(const struct reader *r, size_t index)
{
    return (struct length *)(void *)r->lengths.data + index;
}

static void length_end(struct reader *r, size_t index)
{
    struct length *length = length_at(r, index);

    length->value = r->wire->len - length->at + r->lengths_size - length->value;
    r->lengths_size += pb_varint_size(length->value);
}

/* Inserts the length prefixes into the wire bytes. It works from the last to
 * the first, so that each byte moves only once. */
static void lengths_put(struct reader *r)
{
    const struct length *lengths;
    size_t end = r->wire->len;
    size_t shift = r->lengths_size;

    if (shift == 0)
        return;
    lengths = length_at(r, 0);
    (void)buf_reserve(r->wire, shift);
    r->wire->len += shift;
    for (size_t i = r->lengths.len / sizeof(*lengths); i-- > 0;) {
        uint8_t *at = r->wire->data + lengths[i].at;

        memmove(at + shift, at, end - lengths[i].at);
        shift -= pb_varint_size(lengths[i].value);
        (void)pb_put_varint(at + shift, lengths[i].value);
        end = lengths[i].at;
    }
    CHECK(shift == 0);
}

/* ---- levels --------------------------------------------------------- */

static struct decode_level *top_level(struct reader *r)
{
    return (struct decode_level *)(void *)(r->levels.data + r->levels.len) - 1;
}

static int open_level(struct reader *r, struct decode_level level)
{
    if (r->levels.len / sizeof(level) == PROTOJSON_DEPTH_MAX)
        return ERR_INVALID;
    buf_append(&r->levels, &level, sizeof(level));
    r->at++;
    return 0;
}

static int open_object(struct reader *r, const ProtobufCMessageDescriptor *type,
                       size_t length)
{
    struct token token;
    int err;

    if (r->at < r->end && *r->at == '{')
        return open_level(
            r, (struct decode_level){.type = type, .length = length});
    err = reader_token(r, &token);
    return err < 0 ? err : refuse_token(r, &token);
}

static int open_array(struct reader *r, const ProtobufCFieldDescriptor *field)
{
    size_t length = NO_LENGTH;
    struct token token;
    int err;

    if (r->at == r->end || *r->at != '[') {
        err = reader_token(r, &token);
        return err < 0 ? err : refuse_token(r, &token);
    }
    if (field_is_packed(field)) {
        wire_put_key(r->wire, field, PB_LEN);
        length = length_open(r);
    }
    return open_level(r, (struct decode_level){
                             .field = field, .length = length, .array = true});
}

static void close_level(struct reader *r)
{
    const struct decode_level *level = top_level(r);
    size_t length = level->length;

    r->at++;
    r->levels.len -= sizeof(*level);
    if (length == NO_LENGTH)
        return;
    if (level->array && length_at(r, length)->at == r->wire->len) {
        /* Omit an empty packed array: remove its key and its pending length. */
        r->wire->len -= pb_varint_size(pb_key(level->field->id, PB_LEN));
        r->lengths.len -= sizeof(struct length);
        return;
    }
    length_end(r, length);
}

/* ---- members -------------------------------------------------------- */

static int pass_over(struct reader *r)
{
    struct token token;

    if (r->at < r->end && (*r->at == '{' || *r->at == '['))
        return open_level(r, (struct decode_level){.length = NO_LENGTH,
                                                   .array = *r->at == '['});
    return reader_token(r, &token);
}

static int read_value(struct reader *r, const ProtobufCFieldDescriptor *field)
{
    if (field == NULL)
        return pass_over(r);
    if (field->type != PROTOBUF_C_TYPE_MESSAGE)
        return scalar_to_wire(r, field);
    wire_put_key(r->wire, field, PB_LEN);
    return open_object(r, field->descriptor, length_open(r));
}

/* Returns the name of the type's oneof, which protobuf-c's descriptors lack. No
 * message has two. */
static const char *oneof_name(const ProtobufCMessageDescriptor *type)
{
    if (strcmp(type->short_name, "Compare") == 0)
        return "target_union";
    if (strcmp(type->short_name, "WatchRequest") == 0)
        return "request_union";
    return strcmp(type->short_name, "ResponseOp") == 0 ? "response" : "request";
}

static int refuse_field(struct reader *r, const struct token *name,
                        const char *before, const char *behind)
{
    (void)refuse_at(r, name->raw.data, "");
    buf_printf(r->error, "%s", before);
    buf_append(r->error, name->raw.data, name->raw.len);
    buf_printf(r->error, "%s", behind);
    return ERR_INVALID;
}

static int refuse_choice(struct reader *r, const struct token *name,
                         const ProtobufCMessageDescriptor *type)
{
    (void)refuse_field(r, name, "error parsing ", "");
    buf_printf(r->error, ", oneof %s.%s is already set", type->name,
               oneof_name(type));
    return ERR_INVALID;
}

static int read_field(struct reader *r, const struct token *name,
                      const ProtobufCFieldDescriptor *field)
{
    struct decode_level *level = top_level(r);
    size_t index = (size_t)(field - level->type->fields);

    CHECK(index < FIELDS_MAX);
    if ((level->seen >> index & 1) != 0)
        return refuse_field(r, name, "duplicate field ", "");
    level->seen |= UINT64_C(1) << index;
    if (r->at < r->end && *r->at == 'n')
        return pass_over(r);
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return open_array(r, field);
    if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
        if (level->chosen)
            return refuse_choice(r, name, level->type);
        level->chosen = true;
    }
    return read_value(r, field);
}

static int read_member(struct reader *r)
{
    const ProtobufCMessageDescriptor *type = top_level(r)->type;
    const ProtobufCFieldDescriptor *field = NULL;
    struct token name;
    int err = reader_text(r, &name);

    if (err < 0)
        return err;
    reader_skip_space(r);
    if (r->at == r->end || *r->at != ':')
        return ERR_INVALID;
    r->at++;
    reader_skip_space(r);
    if (type != NULL)
        field = field_by_name(type, name.text);
    return field != NULL ? read_field(r, &name, field) : pass_over(r);
}

/* Reads the next member or element, or the end of the open object or array. */
static int read_next(struct reader *r)
{
    struct decode_level *level = top_level(r);

    reader_skip_space(r);
    if (r->at == r->end)
        return ERR_INVALID;
    if (*r->at == (level->array ? ']' : '}')) {
        close_level(r);
        return 0;
    }
    if (level->begun) {
        if (*r->at != ',')
            return ERR_INVALID;
        r->at++;
        reader_skip_space(r);
    }
    level->begun = true;
    if (++r->values > PROTOJSON_VALUES_MAX)
        return ERR_TOO_MANY_OPS;
    return level->array ? read_value(r, level->field) : read_member(r);
}

static int read_message(struct reader *r,
                        const ProtobufCMessageDescriptor *type)
{
    int err = open_object(r, type, NO_LENGTH);

    while (err == 0 && r->levels.len > 0)
        err = read_next(r);
    if (err == 0)
        lengths_put(r);
    return err;
}

/* ---- entry points --------------------------------------------------- */

static int read_json(const ProtobufCMessageDescriptor *type, struct bytes json,
                     struct buf *wire, struct buf *error)
{
    struct reader r = {.begin = json.data,
                       .at = json.data,
                       .end = json.data + json.len,
                       .wire = wire,
                       .error = error};
    size_t before = wire->len;
    int err = read_message(&r, type);

    if (err < 0)
        wire->len = before;
    buf_close(&r.levels);
    buf_close(&r.lengths);
    buf_close(&r.text);
    return err;
}

/* Builds the error message for input that read_json has rejected. As in etcd's
 * gateway, a syntax error anywhere in the value takes precedence. If there is
 * none, read_json runs again on the value alone, without any text after it. */
static void explain(const ProtobufCMessageDescriptor *type, struct bytes json,
                    struct buf *wire, struct buf *error)
{
    struct protojson_scan scan = {0};
    struct errmsg msg;
    size_t before = error->len;
    size_t used;
    enum protojson_found found = protojson_scan(&scan, json, &used, &msg);

    if (found == PROTOJSON_MORE)
        found = protojson_scan_end(&scan, &msg);
    if (found == PROTOJSON_BAD)
        buf_printf(error, "%s", msg.text);
    else if (found == PROTOJSON_MORE)
        buf_printf(error, "EOF");
    else
        (void)read_json(type, bytes_of(json.data, used), wire, error);
    /* There is no message only if protojson_scan accepts syntax that read_json
     * rejects. The fuzz target checks for that. */
    if (error->len == before)
        buf_printf(error, "invalid JSON");
}

/* A transaction's error begins with etcd's, by which a client knows to split it. */
static void explain_value_limit(const ProtobufCMessageDescriptor *type,
                                struct buf *error)
{
    bool is_txn = strcmp(type->short_name, "TxnRequest") == 0;

    if (is_txn)
        buf_printf(error, "%s: ", err_text(ERR_TOO_MANY_OPS));
    buf_printf(error,
               "the JSON request exceeds the limit of %zu values (object "
               "members and array elements)%s; split the request, or use gRPC",
               PROTOJSON_VALUES_MAX,
               is_txn ? ", which --max-txn-ops does not raise" : "");
}

static struct bytes skip_space(struct bytes json)
{
    /* Empty input may have a NULL pointer, and arithmetic on NULL is
     * undefined. */
    const uint8_t *at = json.len > 0 ? json.data : (const uint8_t *)"";
    struct reader r = {.at = at, .end = at + json.len};

    reader_skip_space(&r);
    return bytes_of(r.at, (size_t)(r.end - r.at));
}

int protojson_to_wire(const ProtobufCMessageDescriptor *type, struct bytes json,
                      struct buf *wire, struct buf *error)
{
    size_t before = error->len;
    int err;

    json = skip_space(json);
    err = read_json(type, json, wire, error);
    if (err == 0)
        return 0;
    error->len = before;
    /* Skip explain for input with too many values, because it would scan all of
     * that input again. */
    if (err == ERR_TOO_MANY_OPS)
        explain_value_limit(type, error);
    else
        explain(type, json, wire, error);
    return ERR_INVALID;
}

int protojson_body_to_wire(const ProtobufCMessageDescriptor *type,
                           struct bytes body, struct buf *wire,
                           struct buf *error)
{
    if (skip_space(body).len == 0)
        return 0;
    return protojson_to_wire(type, body, wire, error);
}
