/* Encodes and decodes sync marks. */
#include "mark.h"

#include "chorad/base/be.h"
#include "chorad/base/pb.h"
#include "record.h"

#define MARK_FRAME UINT64_C(0x8700000000000009)
#define UNITS_MAX UINT64_C(0xffffff)

/* A value can hold a copy of a segment, whose marks are all displaced by the
 * same distance. The hash is nonlinear, so that those marks do not decode to a
 * common salt. */
static uint32_t hash_mark(uint64_t offset, uint64_t units)
{
    uint64_t x = (offset << 24 | units) * UINT64_C(0x9e3779b97f4a7c15);

    return (uint32_t)((x ^ x >> 32) * UINT64_C(0xd6e8feb86659fd93) >> 32);
}

void wal_mark_put(uint8_t *p, uint64_t offset, uint32_t crc,
                  struct wal_mark mark)
{
    uint64_t units = mark.synced / 8 < UNITS_MAX ? mark.synced / 8 : UNITS_MAX;
    uint64_t tag = mark.salt ^ hash_mark(offset, units);

    le_put_u64(p, MARK_FRAME);
    p = pb_put_number(p + WAL_FRAME_BYTES, 1, WAL_CRC);
    *p++ = (uint8_t)pb_key(2, PB_VARINT);
    for (unsigned shift = 0; shift < 32; shift += 7)
        *p++ = (uint8_t)(crc >> shift | 0x80);
    /* The low byte is the zero that ends the varint. */
    le_put_u64(p, units << 8 | tag << 32);
}

bool wal_mark_get(struct wal_mark *mark, const uint8_t *p, uint64_t offset)
{
    uint64_t word = le_get_u64(p + WAL_MARK_BYTES - 8);
    uint64_t units = word >> 8 & UNITS_MAX;

    /* A mark whose last word is in an unwritten sector is still a valid crc
     * record. That word is then 0, and the record does not count as a mark. */
    if (le_get_u64(p) != MARK_FRAME || p[WAL_FRAME_BYTES + 1] != WAL_CRC ||
        word == 0)
        return false;
    mark->synced = units * 8;
    mark->salt = (uint32_t)(word >> 32) ^ hash_mark(offset, units);
    return true;
}
