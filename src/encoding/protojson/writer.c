/* Converts a message whose wire bytes arrive in parts. Complete fields are
 * written, and the remainder is buffered until it is complete. */
#include "internal.h"

#include "chorad/base/pb.h"

/* protobuf has no longer messages. */
#define FIELD_SIZE_MAX ((uint64_t)INT32_MAX)

/* The varint at `*at`: 1, or 0 where it goes on behind the end. */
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

/* How many bytes the field at the beginning of `in` has. ERR_AGAIN: `in` is too
 * short to say. */
static int field_size(struct bytes in, size_t *size)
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
    *size = (size_t)(at - in.data) + (size_t)value;
    return 0;
}

void protojson_begin(struct protojson_writer *writer,
                     const ProtobufCMessageDescriptor *type, struct buf *json)
{
    *writer = (struct protojson_writer){.members = {.type = type}};
    buf_append(json, "{", 1);
}

/* Takes from `part` what the field that was cut lacks. */
static int complete_cut(struct protojson_writer *writer, struct bytes *part,
                        struct buf *json)
{
    struct buf *cut = &writer->cut;

    while (part->len > 0) {
        /* Byte by byte until its size is known. */
        size_t take = writer->missing > 0 ? writer->missing : 1;
        size_t size;
        int err;

        if (take > part->len)
            take = part->len;
        buf_append(cut, part->data, take);
        *part = bytes_of(part->data + take, part->len - take);
        if (writer->missing > 0) {
            writer->missing -= take;
        } else {
            err = field_size(bytes_of(cut->data, cut->len), &size);
            if (err == ERR_AGAIN)
                continue;
            if (err < 0)
                return err;
            writer->missing = size - cut->len;
        }
        if (writer->missing > 0)
            continue;
        err = write_members(&writer->members, bytes_of(cut->data, cut->len),
                            json);
        cut->len = 0;
        return err;
    }
    return 0;
}

int protojson_write(struct protojson_writer *writer, struct bytes part,
                    struct buf *json)
{
    size_t whole = 0;
    size_t size = 0;
    int err = 0;

    if (writer->cut.len > 0) {
        err = complete_cut(writer, &part, json);
        if (err < 0 || part.len == 0)
            return err;
    }
    while (whole < part.len) {
        err = field_size(bytes_of(part.data + whole, part.len - whole), &size);
        if (err < 0 || size > part.len - whole)
            break;
        whole += size;
    }
    if (err < 0 && err != ERR_AGAIN)
        return err;
    buf_append(&writer->cut, part.data + whole, part.len - whole);
    writer->missing = err == ERR_AGAIN ? 0 : size - writer->cut.len;
    return write_members(&writer->members, bytes_of(part.data, whole), json);
}

int protojson_end(struct protojson_writer *writer, struct buf *json)
{
    if (writer->cut.len > 0)
        return ERR_MALFORMED;
    if (writer->members.open)
        buf_append(json, "]", 1);
    buf_append(json, "}", 1);
    return 0;
}

void protojson_close(struct protojson_writer *writer)
{
    buf_close(&writer->cut);
}
