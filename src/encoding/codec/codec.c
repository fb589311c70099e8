/* Runs protobuf-c with memory from an arena. */
#include "chorad/codec.h"

static void *arena_alloc_cb(void *arena, size_t size)
{
    return arena_alloc(arena, size);
}

/* Memory is freed only with its arena, including any that protobuf-c releases
 * after an error. */
static void arena_free_cb(void *arena, void *ptr)
{
    (void)arena;
    (void)ptr;
}

ProtobufCAllocator codec_allocator(struct arena *arena)
{
    return (ProtobufCAllocator){
        .alloc = arena_alloc_cb,
        .free = arena_free_cb,
        .allocator_data = arena,
    };
}

ProtobufCMessage *codec_unpack(const ProtobufCMessageDescriptor *type,
                               struct arena *arena, struct bytes data)
{
    ProtobufCAllocator allocator = codec_allocator(arena);
    return protobuf_c_message_unpack(type, &allocator, data.len, data.data);
}

void codec_pack(struct buf *out, const ProtobufCMessage *message)
{
    /* Reserve the full size first, because protobuf-c does no bounds check when
     * it packs. */
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *at = buf_reserve(out, size);

    out->len += protobuf_c_message_pack(message, at);
}

ProtobufCMessage *codec_copy(const ProtobufCMessage *message,
                             struct arena *arena)
{
    struct buf packed = {0};
    ProtobufCMessage *copy;

    codec_pack(&packed, message);
    copy = codec_unpack(message->descriptor, arena,
                        bytes_of(packed.data, packed.len));
    buf_close(&packed);
    return copy;
}
