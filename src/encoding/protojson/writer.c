/* Converts a message to JSON while its wire bytes arrive in parts. It writes
 * complete fields, enters an incomplete nested message, and buffers any other
 * incomplete field. */
#include "internal.h"

#include "chorad/base/pb.h"

#include <string.h>

/* protobuf's limit on the size of a message. */
#define FIELD_SIZE_MAX ((uint64_t)INT32_MAX)

/* Reads the varint at *at, and advances *at. ERR_AGAIN if it continues beyond
 * `end`. */
static int cut_varint(const uint8_t **at, const uint8_t *end, uint64_t *out)
{
    struct pb_reader reader = {*at, end};
    const uint8_t *p = *at;

    while (p < end && *p >= 0x80)
        p++;
    if (p == end && end - *at < 10)
        return ERR_AGAIN;
    if (pb_varint(&reader, out) < 0)
        return ERR_MALFORMED;
    *at = reader.at;
    return 0;
}

struct field_head {
    uint64_t key;
    size_t len;  /* of the key and the length or varint */
    size_t size; /* of the whole field */
};

struct outer_message {
    struct protojson_members members;
    uint64_t end;
};

/* Reads the head of the first field of `in`. ERR_AGAIN if `in` ends within the
 * head. */
static int read_field_head(struct bytes in, struct field_head *head)
{
    const uint8_t *at = in.data;
    const uint8_t *end = in.data + in.len;
    uint64_t key;
    uint64_t value = 0;
    int err = cut_varint(&at, end, &key);

    if (err < 0)
        return err;
    switch (key & 7) {
    case PB_VARINT:
    case PB_LEN:
        err = cut_varint(&at, end, &value);
        if (err < 0)
            return err;
        value = (key & 7) == PB_LEN ? value : 0;
        break;
    case PB_FIXED64:
        value = 8;
        break;
    case PB_FIXED32:
        value = 4;
        break;
    default:
        return ERR_MALFORMED;
    }
    if (value > FIELD_SIZE_MAX)
        return ERR_MALFORMED;
    head->key = key;
    head->len = (size_t)(at - in.data);
    head->size = head->len + (size_t)value;
    return 0;
}

void protojson_begin(struct protojson_writer *writer,
                     const ProtobufCMessageDescriptor *type, struct buf *json)
{
    *writer =
        (struct protojson_writer){.members = {.type = type}, .end = UINT64_MAX};
    buf_append(json, "{", 1);
}

/* Converts the complete fields at the start of `in`. */
static int write_complete(struct protojson_writer *writer, struct bytes in,
                          struct buf *json)
{
    struct field_head head;
    size_t len = 0;

    while (read_field_head(bytes_of(in.data + len, in.len - len), &head) == 0 &&
           head.size <= in.len - len)
        len += head.size;
    writer->offset += len;
    return write_members(&writer->members, bytes_of(in.data, len), json);
}

/* Enters the nested message whose incomplete field starts `in`. ERR_AGAIN if
 * more bytes are needed, which includes any field that is not a message. */
static int enter_incomplete(struct protojson_writer *writer, struct bytes in,
                            struct buf *json)
{
    uint64_t left = writer->end - writer->offset;
    struct outer_message outer = {writer->members, writer->end};
    struct field_head head;
    int err = in.len < left ? read_field_head(in, &head) : ERR_MALFORMED;

    if (err < 0)
        return err;
    if (head.size > left)
        return ERR_MALFORMED;
    if ((head.key & 7) != PB_LEN || head.key > UINT32_MAX)
        return ERR_AGAIN;
    err = open_members(&outer.members, (uint32_t)(head.key >> 3),
                       &writer->members, json);
    if (err < 0)
        return err;
    buf_append(&writer->outer, &outer, sizeof(outer));
    writer->end = writer->offset + head.size;
    writer->offset += head.len;
    return 0;
}

static void leave_complete(struct protojson_writer *writer, struct buf *json)
{
    struct outer_message outer;

    close_members(&writer->members, json);
    writer->outer.len -= sizeof(outer);
    memcpy(&outer, writer->outer.data + writer->outer.len, sizeof(outer));
    writer->members = outer.members;
    writer->end = outer.end;
}

/* Returns the buffered, unconverted bytes of the innermost message. `unread`
 * starts at offset `base` of the wire bytes. */
static struct bytes available_bytes(const struct protojson_writer *writer,
                                    uint64_t base)
{
    size_t used = (size_t)(writer->offset - base);
    uint64_t len = writer->unread.len - used;
    uint64_t left = writer->end - writer->offset;

    return bytes_of(writer->unread.data + used,
                    (size_t)(len < left ? len : left));
}

int protojson_write(struct protojson_writer *writer, struct bytes part,
                    struct buf *json)
{
    struct buf *unread = &writer->unread;
    uint64_t base = writer->offset;
    size_t used;
    int err = 0;

    if (part.len == 0)
        return 0;
    buf_append(unread, part.data, part.len);
    while (err == 0) {
        err = write_complete(writer, available_bytes(writer, base), json);
        if (err < 0)
            return err;
        if (writer->offset == writer->end)
            leave_complete(writer, json);
        else
            err = enter_incomplete(writer, available_bytes(writer, base), json);
    }
    used = (size_t)(writer->offset - base);
    unread->len -= used;
    if (used > 0)
        memmove(unread->data, unread->data + used, unread->len);
    return err == ERR_AGAIN ? 0 : err;
}

int protojson_end(struct protojson_writer *writer, struct buf *json)
{
    if (writer->unread.len > 0 || writer->outer.len > 0)
        return ERR_MALFORMED;
    close_members(&writer->members, json);
    return 0;
}

void protojson_close(struct protojson_writer *writer)
{
    buf_close(&writer->outer);
    buf_close(&writer->unread);
}
