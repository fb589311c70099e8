/* Builds nested protobuf messages in one buffer. */
#ifndef CHORAD_QUERY_ENCODE_H
#define CHORAD_QUERY_ENCODE_H

#include "chorad/base/mem.h"
#include "chorad/base/pb.h"

/* Opens a nested message and returns the `mark` for encode_end. Reserves one byte for
 * the length; encode_end moves the content if it needs more. */
size_t encode_begin(struct buf *out, uint32_t field);
void encode_end(struct buf *out, size_t mark);
/* As encode_end, for a message with `elsewhere` more bytes that are not in `out`.
 * Returns how far the content has moved. */
size_t encode_end_partial(struct buf *out, size_t mark, size_t elsewhere);

void encode_u64(struct buf *out, uint32_t field, uint64_t value);
void encode_bytes(struct buf *out, uint32_t field, struct bytes value);

/* Opens a gap of `len` bytes at offset `at`, and returns its address. */
uint8_t *encode_insert(struct buf *out, size_t at, size_t len);

#endif
