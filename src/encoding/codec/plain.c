/* Recognizes and writes the plain encoding of a message; codec.h defines it. */
#include "chorad/codec.h"

#include "chorad/base/check.h"
#include "chorad/base/pb.h"

/* ---- recognizing it ---- */

/* A field of a oneof or of a list is written even if it has its default value. */
static bool may_be_default(const ProtobufCFieldDescriptor *type)
{
    return type->label == PROTOBUF_C_LABEL_REPEATED ||
           (type->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

static bool is_plain_number(const ProtobufCFieldDescriptor *type,
                            uint64_t value)
{
    if (value == 0 && !may_be_default(type))
        return false;
    switch (type->type) {
    case PROTOBUF_C_TYPE_BOOL:
        return value <= 1;
    case PROTOBUF_C_TYPE_ENUM:
        return value == (uint64_t)(int64_t)(int32_t)value;
    default:
        return type->type == PROTOBUF_C_TYPE_INT64 ||
               type->type == PROTOBUF_C_TYPE_UINT64;
    }
}

static bool is_plain_field(const ProtobufCFieldDescriptor *type,
                           const struct pb_field *field)
{
    if (field->wire == PB_VARINT)
        return is_plain_number(type, field->value);
    if (field->wire != PB_LEN)
        return false;
    if (type->type == PROTOBUF_C_TYPE_MESSAGE)
        return codec_is_plain(type->descriptor, field->bytes);
    return type->type == PROTOBUF_C_TYPE_BYTES &&
           (field->bytes.len > 0 || may_be_default(type));
}

static size_t shortest_size(const struct pb_field *field)
{
    return field->wire == PB_VARINT
               ? pb_number_size(field->number, field->value)
               : pb_len_size(field->number, field->bytes.len) +
                     field->bytes.len;
}

/* Returns the field's bit in the set of fields that have occurred. All fields of oneofs
 * share the last bit, and those of lists have none. */
static uint64_t occurrence_bit(const ProtobufCMessageDescriptor *message,
                               const ProtobufCFieldDescriptor *type)
{
    if (type->label == PROTOBUF_C_LABEL_REPEATED)
        return 0;
    return UINT64_C(1) << ((type->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0
                               ? 63
                               : type - message->fields);
}

bool codec_is_plain(const ProtobufCMessageDescriptor *type, struct bytes data)
{
    struct pb_reader r = pb_over(data);
    struct pb_field field;
    uint64_t occurred = 0;
    size_t size = 0;

    CHECK(type->n_fields < 64);
    while (pb_next(&r, &field) == PB_FIELD) {
        const ProtobufCFieldDescriptor *known =
            protobuf_c_message_descriptor_get_field(type, field.number);

        if (known == NULL || (occurred & occurrence_bit(type, known)) != 0 ||
            !is_plain_field(known, &field))
            return false;
        occurred |= occurrence_bit(type, known);
        size += shortest_size(&field);
    }
    /* The sum also falls short if the loop has ended at a malformed field. */
    return size == data.len;
}

/* ---- writing it ---- */

/* Returns the messages in a field of the type "message", and sets their number. */
static ProtobufCMessage **messages_in(ProtobufCMessage *message,
                                      const ProtobufCFieldDescriptor *field,
                                      size_t *n)
{
    void *member = (char *)message + field->offset;
    const void *quantifier = (char *)message + field->quantifier_offset;

    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        *n = *(const size_t *)quantifier;
        return *(ProtobufCMessage ***)member;
    }
    if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0)
        *n = *(const uint32_t *)quantifier == field->id;
    else
        *n = *(ProtobufCMessage **)member != NULL;
    return member;
}

/* protobuf-c would pack them again. Their memory belongs to the arena. */
static void drop_unknown_fields(ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;

    message->n_unknown_fields = 0;
    message->unknown_fields = NULL;
    for (unsigned i = 0; i < type->n_fields; i++) {
        ProtobufCMessage **nested;
        size_t n;

        if (type->fields[i].type != PROTOBUF_C_TYPE_MESSAGE)
            continue;
        nested = messages_in(message, &type->fields[i], &n);
        for (size_t k = 0; k < n; k++)
            drop_unknown_fields(nested[k]);
    }
}

struct bytes codec_pack_plain(ProtobufCMessage *message, struct arena *arena)
{
    uint8_t *out;

    drop_unknown_fields(message);
    out = arena_alloc(arena, protobuf_c_message_get_packed_size(message));
    return bytes_of(out, protobuf_c_message_pack(message, out));
}
