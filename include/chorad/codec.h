/* Adds what protobuf-c lacks for untrusted messages: arena allocation and a
 * limit on nesting. Also converts a field to `struct bytes`. */
#ifndef CHORAD_CODEC_H
#define CHORAD_CODEC_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include <protobuf-c/protobuf-c.h>

/* Borrows a bytes field of a protobuf-c message. An empty or absent field gets a non-NULL
 * pointer, which memcmp and memcpy need. */
static inline struct bytes codec_bytes(ProtobufCBinaryData field)
{
    return bytes_of(field.len > 0 ? field.data : (const uint8_t *)"",
                    field.len);
}

/* Returns a protobuf-c allocator that uses the arena. Messages unpacked with it
 * need no freeing, and live as long as the arena. */
ProtobufCAllocator codec_allocator(struct arena *arena);

/* Unpacks into the arena; NULL for malformed bytes. Types that can contain
 * themselves must have passed codec_txn_depth first. */
ProtobufCMessage *codec_unpack(const ProtobufCMessageDescriptor *type,
                               struct arena *arena, struct bytes data);

/* Appends the packed message. */
void codec_pack(struct buf *out, const ProtobufCMessage *message);

/* Returns a deep copy of a valid message in the arena. */
ProtobufCMessage *codec_copy(const ProtobufCMessage *message,
                             struct arena *arena);

/* The plain encoding is the one that the usual protobuf libraries write, in any order of the
 * fields. It has only known fields with their own wire types, each at most once unless it is a
 * list, and at most one of a oneof. It omits default values, and has the shortest varints.
 * Decoders agree on its meaning, but not on that of the other valid encodings. */

/* Returns whether `data` is a plain encoding. It supports messages of 64-bit integers, enums,
 * booleans, bytes and such messages, and returns false for any other field. Types that can
 * contain themselves must have passed codec_txn_depth first. */
bool codec_is_plain(const ProtobufCMessageDescriptor *type, struct bytes data);
/* Returns the plain encoding, in the arena. It drops the unknown fields of the message, which
 * must be in an arena too. */
struct bytes codec_pack_plain(ProtobufCMessage *message, struct arena *arena);

/* Returns printable text for an encoded request, such as `key:"/a" value_size:5`. It has the
 * numbers, and the keys and names, but no value, password or token. It is cut after about 2 KiB.
 * The message may be malformed. */
char *codec_describe(const ProtobufCMessageDescriptor *type,
                     struct bytes message, struct arena *arena);

/* The nesting limit, regardless of --max-txn-ops. protobuf-c recurses for each
 * level and has no limit of its own. */
#define CODEC_TXN_DEPTH_MAX 512

/* Returns the nesting depth of an encoded TxnRequest (1 if it has no nested
 * one), ERR_MALFORMED, or ERR_TOO_MANY_OPS at CODEC_TXN_DEPTH_MAX or more. */
int codec_txn_depth(struct bytes txn);

/* Counts the compares and operations in all branches and levels of an encoded
 * TxnRequest, which must have passed codec_txn_depth. One operation can take
 * two bytes on the wire, but a hundred when unpacked. */
size_t codec_txn_ops(struct bytes txn);

#endif
