/* Encodes and decodes sync marks. A sync mark ends every write, and states how many bytes
 * of the segment were durable before that write began.
 *
 * etcd refuses unknown record types, so a mark is a crc record. Its checksum is written
 * as a varint of 6 bytes, which leaves 7 bytes of padding that other readers ignore:
 *
 *   bytes  0-7   frame: 9 record bytes, 7 pad bytes
 *          8-16  08 04 10, the running checksum
 *         17-19  synced / 8, little endian; at most 2^24 - 1
 *         20-23  salt XOR hash(offset of the mark, synced / 8), little endian
 *
 * Marks are searched for after a hole, where record boundaries cannot distinguish
 * them from user data. The salt distinguishes them: it is random for each segment,
 * and the reader learns it from the marks before the hole. Bytes in a value, including a
 * copy of this segment, match it with a probability of 2^-32. */
#ifndef CHORAD_WAL_MARK_H
#define CHORAD_WAL_MARK_H

#include <stdbool.h>
#include <stdint.h>

#define WAL_MARK_BYTES 24

struct wal_mark {
    uint64_t synced;
    uint32_t salt;
};

/* Both take the WAL_MARK_BYTES at `p`, which are at `offset` in their segment. */
void wal_mark_put(uint8_t *p, uint64_t offset, uint32_t crc,
                  struct wal_mark mark);
/* Returns false if the bytes are not a complete mark. */
bool wal_mark_get(struct wal_mark *mark, const uint8_t *p, uint64_t offset);

#endif
