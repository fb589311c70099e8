/* Allocates, unpacks and compares the simulated clients' messages. */
#include "message.h"

#include "chorad/codec.h"
#include "sim.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct arena message_arena;

void *message_new(const ProtobufCMessageDescriptor *type)
{
    void *message = arena_alloc(&message_arena, type->sizeof_message);

    protobuf_c_message_init(type, message);
    return message;
}

void *message_unpack(const ProtobufCMessageDescriptor *type, struct bytes data)
{
    void *message = codec_unpack(type, &message_arena, data);

    SIM_RULE(message != NULL, "a %s is malformed", type->short_name);
    return message;
}

bool message_equal(const void *a, const void *b)
{
    static struct buf x;
    static struct buf y;

    if (a == NULL || b == NULL)
        return a == b;
    x.len = y.len = 0;
    codec_pack(&x, a);
    codec_pack(&y, b);
    return bytes_cmp(bytes_of(x.data, x.len), bytes_of(y.data, y.len)) == 0;
}

/* The capacity is always the next power of two. */
void *message_make_room(void *pointers, size_t n)
{
    void *larger;

    if ((n & (n - 1)) != 0)
        return pointers;
    larger = arena_alloc(&message_arena, (n > 0 ? 2 * n : 1) * sizeof(void *));
    return n > 0 ? memcpy(larger, pointers, n * sizeof(void *)) : larger;
}

ProtobufCBinaryData message_text(const char *fmt, ...)
{
    va_list args;
    size_t len;
    char *text;

    va_start(args, fmt);
    len = (size_t)vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    text = arena_alloc(&message_arena, len + 1);
    va_start(args, fmt);
    (void)vsnprintf(text, len + 1, fmt, args);
    va_end(args);
    return (ProtobufCBinaryData){len, (uint8_t *)text};
}

int message_compare(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return bytes_cmp(codec_bytes(a), codec_bytes(b));
}

bool message_in_range(ProtobufCBinaryData key, ProtobufCBinaryData first,
                      ProtobufCBinaryData end)
{
    if (end.len == 0)
        return message_compare(key, first) == 0;
    return message_compare(key, first) >= 0 &&
           ((end.len == 1 && end.data[0] == 0) ||
            message_compare(key, end) < 0);
}
