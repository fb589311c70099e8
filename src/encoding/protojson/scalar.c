/* Converts scalar values from JSON to wire bytes. */
#include "internal.h"

#include "chorad/base/base64.h"
#include "chorad/base/check.h"
#include "chorad/base/pb.h"

#include <string.h>

static int refuse_value(struct reader *r, const ProtobufCFieldDescriptor *field,
                        const struct token *token)
{
    static const char *const kinds[] = {
        [PROTOBUF_C_TYPE_INT32] = "int32",
        [PROTOBUF_C_TYPE_INT64] = "int64",
        [PROTOBUF_C_TYPE_UINT32] = "uint32",
        [PROTOBUF_C_TYPE_UINT64] = "uint64",
        [PROTOBUF_C_TYPE_BOOL] = "bool",
        [PROTOBUF_C_TYPE_ENUM] = "enum",
        [PROTOBUF_C_TYPE_STRING] = "string",
        [PROTOBUF_C_TYPE_BYTES] = "bytes",
    };

    (void)refuse_at(r, token->raw.data, "");
    buf_printf(r->error, "invalid value for %s field ", kinds[field->type]);
    field_append_camel(r->error, field);
    buf_append(r->error, ": ", 2);
    buf_append(r->error, token->raw.data, token->raw.len);
    return ERR_INVALID;
}

/* ---- numbers -------------------------------------------------------- */

static bool is_word_byte(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
           (c >= 'A' && c <= 'Z') || c == '-' || c == '+' || c == '.' ||
           c == '_';
}

/* Returns true if the UTF-8 text ends in a Unicode white space character. */
static bool ends_in_space(struct bytes text)
{
    static const char *const spaces[] = {
        " ",      "\t",     "\n",     "\v",     "\f",     "\r",     "\xc2\x85",
        "\u00a0", "\u1680", "\u2000", "\u2001", "\u2002", "\u2003", "\u2004",
        "\u2005", "\u2006", "\u2007", "\u2008", "\u2009", "\u200a", "\u2028",
        "\u2029", "\u202f", "\u205f", "\u3000"};

    for (size_t i = 0; i < sizeof(spaces) / sizeof(*spaces); i++) {
        size_t len = strlen(spaces[i]);
        if (len <= text.len &&
            memcmp(text.data + text.len - len, spaces[i], len) == 0)
            return true;
    }
    return false;
}

/* Parses an integer, which may be quoted. As in Go's protojson, only the first
 * token inside the quotes is read, so "5,x" is 5, and leading or trailing white
 * space is rejected. */
static bool read_whole(const struct token *token, struct number *number,
                       uint64_t *magnitude)
{
    bool quoted = token->kind == TOKEN_TEXT;
    struct bytes in = quoted ? token->text : token->raw;
    const uint8_t *end = in.data + in.len;
    const uint8_t *at;

    if (token->kind != TOKEN_NUMBER && !quoted)
        return false;
    at = number_read(number, in.data, end);
    if (at == NULL || (at < end && (is_word_byte(*at) || ends_in_space(in))))
        return false;
    return number_magnitude(number, magnitude);
}

static bool read_signed(const struct token *token, unsigned bits, uint64_t *out)
{
    struct number number;
    uint64_t bound = UINT64_C(1) << (bits - 1);

    if (!read_whole(token, &number, out))
        return false;
    if (!number.negative || *out == 0)
        return *out < bound;
    if (*out > bound)
        return false;
    /* A negative int32 is sign-extended like an int64, and takes ten bytes. */
    *out = -*out;
    return true;
}

static bool read_unsigned(const struct token *token, uint64_t max,
                          uint64_t *out)
{
    struct number number;

    return read_whole(token, &number, out) && *out <= max &&
           (!number.negative || *out == 0);
}

/* ---- bytes ---------------------------------------------------------- */

/* Returns the decoded size of a base64 text, with or without padding. */
static size_t decoded_len(struct bytes text)
{
    size_t len = text.len;

    if (len % 4 == 0) {
        for (int i = 0; i < 2 && len > 0 && text.data[len - 1] == '='; i++)
            len--;
    }
    return len / 4 * 3 + len % 4 * 3 / 4;
}

/* The fast path: appends the length that decoded_len predicts, then decodes
 * into `wire`. It fails for text that is not in `form`, or if line breaks make
 * the prediction wrong. The caller then tries put_broken_base64. */
static int put_base64(struct buf *wire, enum base64_form form,
                      struct bytes text)
{
    size_t before = wire->len;
    size_t len = decoded_len(text);

    wire_put_varint(wire, len);
    len += wire->len;
    if (base64_decode(wire, form, text) == 0 && wire->len == len)
        return 0;
    wire->len = before;
    return ERR_INVALID;
}

static int put_broken_base64(struct buf *wire, enum base64_form form,
                             struct bytes text)
{
    struct buf decoded = {0};
    int err = base64_decode(&decoded, form, text);

    if (err == 0) {
        wire_put_varint(wire, decoded.len);
        buf_append(wire, decoded.data, decoded.len);
    }
    buf_close(&decoded);
    return err;
}

static int put_bytes(struct reader *r, const ProtobufCFieldDescriptor *field,
                     const struct token *token)
{
    struct bytes text = token->text;
    bool padded = text.len % 4 == 0;
    enum base64_form form = padded ? BASE64_PADDED : BASE64_UNPADDED;
    size_t before = r->wire->len;

    if (token->kind != TOKEN_TEXT)
        return refuse_value(r, field, token);
    if (text.len == 0 && !field_has_presence(field))
        return 0;
    wire_put_key(r->wire, field, PB_LEN);
    if (put_base64(r->wire, form, text) == 0)
        return 0;
    if (memchr(text.data, '-', text.len) != NULL ||
        memchr(text.data, '_', text.len) != NULL)
        form = padded ? BASE64_URL_PADDED : BASE64_URL;
    if (put_broken_base64(r->wire, form, text) == 0)
        return 0;
    r->wire->len = before;
    return refuse_value(r, field, token);
}

/* ---- other types and dispatch --------------------------------------- */

static int put_text(struct reader *r, const ProtobufCFieldDescriptor *field,
                    const struct token *token)
{
    if (token->kind != TOKEN_TEXT)
        return refuse_value(r, field, token);
    if (token->text.len == 0 && !field_has_presence(field))
        return 0;
    wire_put_key(r->wire, field, PB_LEN);
    wire_put_varint(r->wire, token->text.len);
    buf_append(r->wire, token->text.data, token->text.len);
    return 0;
}

static void put_varint(struct buf *wire, const ProtobufCFieldDescriptor *field,
                       uint64_t value)
{
    if (value == 0 && !field_has_presence(field))
        return;
    if (!field_is_packed(field))
        wire_put_key(wire, field, PB_VARINT);
    wire_put_varint(wire, value);
}

/* An unknown enum name is ignored. */
static int put_enum(struct reader *r, const ProtobufCFieldDescriptor *field,
                    const struct token *token)
{
    const ProtobufCEnumDescriptor *type = field->descriptor;
    uint64_t number;

    if (token->kind == TOKEN_NUMBER && read_signed(token, 32, &number)) {
        put_varint(r->wire, field, number);
        return 0;
    }
    if (token->kind != TOKEN_TEXT)
        return refuse_value(r, field, token);
    for (unsigned i = 0; i < type->n_values; i++) {
        const char *name = type->values[i].name;

        if (strlen(name) == token->text.len &&
            memcmp(name, token->text.data, token->text.len) == 0) {
            put_varint(r->wire, field,
                       (uint64_t)(int64_t)type->values[i].value);
            return 0;
        }
    }
    return 0;
}

static bool read_number_of(ProtobufCType type, const struct token *token,
                           uint64_t *out)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT32:
        return read_signed(token, 32, out);
    case PROTOBUF_C_TYPE_INT64:
        return read_signed(token, 64, out);
    case PROTOBUF_C_TYPE_UINT32:
        return read_unsigned(token, UINT32_MAX, out);
    case PROTOBUF_C_TYPE_UINT64:
        return read_unsigned(token, UINT64_MAX, out);
    default:
        CHECK(type == PROTOBUF_C_TYPE_BOOL);
        *out = token->kind == TOKEN_TRUE;
        return token->kind == TOKEN_TRUE || token->kind == TOKEN_FALSE;
    }
}

int scalar_to_wire(struct reader *r, const ProtobufCFieldDescriptor *field)
{
    struct token token;
    uint64_t value;
    int err = reader_token(r, &token);

    if (err < 0)
        return err;
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return put_bytes(r, field, &token);
    if (field->type == PROTOBUF_C_TYPE_STRING)
        return put_text(r, field, &token);
    if (field->type == PROTOBUF_C_TYPE_ENUM)
        return put_enum(r, field, &token);
    if (!read_number_of(field->type, &token, &value))
        return refuse_value(r, field, &token);
    put_varint(r->wire, field, value);
    return 0;
}
