/* Converts protobuf wire bytes to JSON in one pass, writing fields in the order
 * read. */
#include "internal.h"

#include "chorad/base/base64.h"
#include "chorad/base/pb.h"

#include <string.h>

/* The state of one message that is being converted. */
struct encode_level {
    struct protojson_members members;
    struct pb_reader reader;
};

/* ---- which field ---------------------------------------------------- */

static bool is_choice(const ProtobufCFieldDescriptor *field)
{
    return (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

/* Looks up a field by number, and sets *out to NULL if the type has none.
 * ERR_MALFORMED if a known field has a lower number than one already written,
 * is singular and was already written, or is the second of a oneof. */
static int find_field(struct protojson_members *members, uint32_t number,
                      const ProtobufCFieldDescriptor **out)
{
    const ProtobufCMessageDescriptor *type = members->type;
    unsigned i = members->next;

    *out = NULL;
    while (i < type->n_fields && type->fields[i].id < number)
        i++;
    if (i < type->n_fields && type->fields[i].id == number) {
        *out = &type->fields[i];
        if (is_choice(*out) && members->chosen)
            return ERR_MALFORMED;
        members->chosen = members->chosen || is_choice(*out);
        return 0;
    }
    for (i = 0; i < members->next; i++) {
        if (type->fields[i].id == number)
            return ERR_MALFORMED;
    }
    return 0;
}

static bool is_repeated(const ProtobufCFieldDescriptor *field)
{
    return field->label == PROTOBUF_C_LABEL_REPEATED;
}

static bool is_nested(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_MESSAGE;
}

/* Returns true for a zero value that JSON omits: that of a scalar field without
 * presence, or an empty packed array. */
static bool is_left_out(const ProtobufCFieldDescriptor *field,
                        const struct pb_field *value)
{
    bool zero =
        value->wire == PB_LEN ? value->bytes.len == 0 : value->value == 0;

    if (is_repeated(field))
        return zero && value->wire == PB_LEN &&
               (field->flags & PROTOBUF_C_FIELD_FLAG_PACKED) != 0;
    return zero && !is_nested(field) && field->label == PROTOBUF_C_LABEL_NONE &&
           !is_choice(field);
}

/* ---- names ---------------------------------------------------------- */

static void put_byte(struct buf *json, char c)
{
    *buf_reserve(json, 1) = (uint8_t)c;
    json->len++;
}

static void close_array(struct protojson_members *members, struct buf *json)
{
    if (members->open)
        put_byte(json, ']');
    members->open = false;
}

/* Writes the comma and the field name that precede a value. A further element
 * of an open array gets only the comma. */
static void write_name(struct protojson_members *members,
                       const ProtobufCFieldDescriptor *field, struct buf *json)
{
    unsigned index = (unsigned)(field - members->type->fields);
    size_t len = strlen(field->name);
    uint8_t *at;

    if (members->open && index == members->next) {
        put_byte(json, ',');
        return;
    }
    close_array(members, json);
    at = buf_reserve(json, len + 5);
    if (members->begun)
        *at++ = ',';
    *at++ = '"';
    memcpy(at, field->name, len);
    at += len;
    *at++ = '"';
    *at++ = ':';
    if (is_repeated(field))
        *at++ = '[';
    json->len = (size_t)(at - json->data);
    members->begun = true;
    members->open = is_repeated(field);
    members->next = members->open ? index : index + 1;
}

/* ---- values --------------------------------------------------------- */

static int write_enum(const ProtobufCEnumDescriptor *type, int32_t number,
                      struct buf *json)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(type, number);
    uint8_t *at;

    if (value != NULL) {
        buf_printf(json, "\"%s\"", value->name);
        return 0;
    }
    at = buf_reserve(json, DECIMAL_MAX);
    json->len = (size_t)(put_signed(at, number) - json->data);
    return 0;
}

/* 64-bit integers are written as quoted strings. */
static int write_number(const ProtobufCFieldDescriptor *field, uint64_t value,
                        struct buf *json)
{
    uint8_t *at = buf_reserve(json, DECIMAL_MAX + 2);

    switch (field->type) {
    case PROTOBUF_C_TYPE_ENUM:
        return write_enum(field->descriptor, (int32_t)value, json);
    case PROTOBUF_C_TYPE_BOOL:
        buf_append(json, value != 0 ? "true" : "false", value != 0 ? 4 : 5);
        return 0;
    case PROTOBUF_C_TYPE_INT32:
        at = put_signed(at, (int32_t)value);
        break;
    case PROTOBUF_C_TYPE_UINT32:
        at = put_unsigned(at, (uint32_t)value);
        break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        *at++ = '"';
        at = field->type == PROTOBUF_C_TYPE_INT64
                 ? put_signed(at, (int64_t)value)
                 : put_unsigned(at, value);
        *at++ = '"';
        break;
    default:
        return ERR_MALFORMED;
    }
    json->len = (size_t)(at - json->data);
    return 0;
}

static int write_packed(const ProtobufCFieldDescriptor *field,
                        struct bytes values, struct buf *json)
{
    struct pb_reader reader = pb_over(values);
    bool begun = false;

    while (reader.at < reader.end) {
        uint64_t value;
        int err = pb_varint(&reader, &value);

        if (err < 0)
            return err;
        if (begun)
            put_byte(json, ',');
        begun = true;
        err = write_number(field, value, json);
        if (err < 0)
            return err;
    }
    return 0;
}

static int write_scalar(const ProtobufCFieldDescriptor *field,
                        const struct pb_field *value, struct buf *json)
{
    bool long_type = field->type == PROTOBUF_C_TYPE_BYTES ||
                     field->type == PROTOBUF_C_TYPE_STRING;

    if (value->wire == PB_VARINT && !long_type)
        return write_number(field, value->value, json);
    if (value->wire != PB_LEN)
        return ERR_MALFORMED;
    if (field->type == PROTOBUF_C_TYPE_STRING)
        return protojson_text(value->bytes, json);
    if (!long_type)
        return is_repeated(field) ? write_packed(field, value->bytes, json)
                                  : ERR_MALFORMED;
    put_byte(json, '"');
    base64_encode(json, BASE64_PADDED, value->bytes);
    put_byte(json, '"');
    return 0;
}

/* ---- messages ------------------------------------------------------- */

void close_members(struct protojson_members *members, struct buf *json)
{
    close_array(members, json);
    put_byte(json, '}');
}

int open_members(struct protojson_members *members, uint32_t number,
                 struct protojson_members *inner, struct buf *json)
{
    struct protojson_members after = *members;
    const ProtobufCFieldDescriptor *field;
    int err = find_field(&after, number, &field);

    if (err < 0)
        return err;
    if (field == NULL || !is_nested(field))
        return ERR_AGAIN;
    if (members->depth == PROTOJSON_DEPTH_MAX)
        return ERR_MALFORMED;
    write_name(&after, field, json);
    put_byte(json, '{');
    *members = after;
    *inner = (struct protojson_members){.type = field->descriptor,
                                        .depth = members->depth + 1};
    return 0;
}

/* Enters the nested message in `field`, and saves the current level in
 * `above`. */
static int enter(struct buf *above, struct encode_level *level,
                 const ProtobufCFieldDescriptor *field,
                 const struct pb_field *value, struct buf *json)
{
    unsigned depth = level->members.depth;

    if (value->wire != PB_LEN || depth == PROTOJSON_DEPTH_MAX)
        return ERR_MALFORMED;
    buf_append(above, level, sizeof(*level));
    *level = (struct encode_level){
        .members = {.type = field->descriptor, .depth = depth + 1},
        .reader = pb_over(value->bytes)};
    put_byte(json, '{');
    return 0;
}

static void leave(struct buf *above, struct encode_level *level,
                  struct buf *json)
{
    close_members(&level->members, json);
    above->len -= sizeof(*level);
    memcpy(level, above->data + above->len, sizeof(*level));
}

static int write_levels(struct buf *above, struct encode_level *level,
                        struct buf *json)
{
    for (;;) {
        const ProtobufCFieldDescriptor *field;
        struct pb_field value;
        enum pb_found found = pb_next(&level->reader, &value);
        int err;

        if (found == PB_MALFORMED)
            return ERR_MALFORMED;
        if (found == PB_END) {
            if (above->len == 0)
                return 0;
            leave(above, level, json);
            continue;
        }
        err = find_field(&level->members, value.number, &field);
        if (err < 0)
            return err;
        if (field == NULL || is_left_out(field, &value))
            continue;
        write_name(&level->members, field, json);
        err = is_nested(field) ? enter(above, level, field, &value, json)
                               : write_scalar(field, &value, json);
        if (err < 0)
            return err;
    }
}

int write_members(struct protojson_members *members, struct bytes wire,
                  struct buf *json)
{
    struct encode_level level = {*members, pb_over(wire)};
    struct buf above = {0};
    int err = write_levels(&above, &level, json);

    buf_close(&above);
    *members = level.members;
    return err;
}

int protojson_from_wire(const ProtobufCMessageDescriptor *type,
                        struct bytes wire, struct buf *json)
{
    struct protojson_members members = {.type = type};
    size_t before = json->len;
    int err;

    /* Reserve an estimate that covers base64's expansion and the field
     * names. */
    (void)buf_reserve(json, wire.len + wire.len / 2 + 64);
    put_byte(json, '{');
    err = write_members(&members, wire, json);
    if (err < 0) {
        json->len = before;
        return err;
    }
    close_members(&members, json);
    return 0;
}
