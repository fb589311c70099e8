/* Describes an encoded request for a log. A string is shown only if its field is listed here,
 * so a new field cannot leak a secret. */
#include "chorad/codec.h"

#include "chorad/base/pb.h"
#include "chorad/base/quote.h"

#include <inttypes.h>

#define DESCRIPTION_BYTES 2048
#define DESCRIBED_STRING_BYTES 512
#define DESCRIBED_DEPTH_MAX 8

static const char *const shown_strings[] = {"key",      "range_end", "prefix",
                                            "name",     "user",      "role",
                                            "peerURLs", "version",   NULL};
/* etcdctl prints these in hexadecimal. */
static const char *const id_fields[] = {"ID", "lease", "memberID", "targetID",
                                        NULL};

static bool is_listed_field(const char *const *list,
                            const ProtobufCFieldDescriptor *field)
{
    while (*list != NULL && strcmp(*list, field->name) != 0)
        list++;
    return *list != NULL;
}

static void describe_number(struct buf *out,
                            const ProtobufCFieldDescriptor *field, uint64_t n)
{
    const ProtobufCEnumValue *value =
        field->type == PROTOBUF_C_TYPE_ENUM
            ? protobuf_c_enum_descriptor_get_value(field->descriptor, (int)n)
            : NULL;

    if (value != NULL)
        buf_printf(out, "%s:%s ", field->name, value->name);
    else if (field->type == PROTOBUF_C_TYPE_BOOL)
        buf_printf(out, "%s:%s ", field->name, n != 0 ? "true" : "false");
    else if (is_listed_field(id_fields, field))
        buf_printf(out, "%s:0x%" PRIx64 " ", field->name, n);
    else
        buf_printf(out, "%s:%" PRId64 " ", field->name, (int64_t)n);
}

static void describe_string(struct buf *out,
                            const ProtobufCFieldDescriptor *field,
                            struct bytes text)
{
    bool is_cut = text.len > DESCRIBED_STRING_BYTES;

    if (strcmp(field->name, "value") == 0)
        buf_printf(out, "value_size:%zu ", text.len);
    if (!is_listed_field(shown_strings, field))
        return;
    buf_printf(out, "%s:\"", field->name);
    quote_escape(out,
                 is_cut ? bytes_of(text.data, DESCRIBED_STRING_BYTES) : text);
    buf_printf(out, "\"%s ", is_cut ? "..." : "");
}

static void describe_fields(struct buf *out,
                            const ProtobufCMessageDescriptor *type,
                            struct bytes message, unsigned depth)
{
    struct pb_reader reader = pb_over(message);
    struct pb_field found;

    while (pb_next(&reader, &found) == PB_FIELD) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(type, found.number);

        if (out->len > DESCRIPTION_BYTES || depth == DESCRIBED_DEPTH_MAX) {
            buf_printf(out, "... ");
            return;
        }
        if (field == NULL)
            continue;
        if (found.wire == PB_VARINT) {
            describe_number(out, field, found.value);
        } else if (found.wire == PB_LEN &&
                   field->type == PROTOBUF_C_TYPE_MESSAGE) {
            buf_printf(out, "%s:<", field->name);
            describe_fields(out, field->descriptor, found.bytes, depth + 1);
            buf_printf(out, "> ");
        } else if (found.wire == PB_LEN) {
            describe_string(out, field, found.bytes);
        }
    }
}

char *codec_describe(const ProtobufCMessageDescriptor *type,
                     struct bytes message, struct arena *arena)
{
    struct buf out = {0};
    char *text;

    describe_fields(&out, type, message, 0);
    if (out.len == 0)
        return arena_strdup(arena, "");
    out.data[out.len - 1] = '\0';
    text = arena_dup(arena, out.data, out.len);
    buf_close(&out);
    return text;
}
