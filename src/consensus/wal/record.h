/* Defines WAL records: the frame, walpb.Record and its content. Pure. */
#ifndef CHORAD_WAL_RECORD_H
#define CHORAD_WAL_RECORD_H

#include "chorad/raftpb.h"
#include "chorad/wal.h"

enum wal_record_type {
    WAL_METADATA = 1,
    WAL_ENTRY = 2,
    WAL_STATE = 3,
    WAL_CRC = 4,
    WAL_SNAPSHOT = 5,
};

#define WAL_FRAME_BYTES 8
/* Maximum bytes that the frame, record head and padding add to the data. */
#define WAL_RECORD_OVERHEAD (WAL_FRAME_BYTES + 2 + 6 + 11 + 7)

struct wal_record {
    uint64_t type;
    uint32_t crc;
    struct bytes data; /* borrowed */
};

/* ---- writing ------------------------------------------------------------- */

/* Each writes one record at `p`, updates `crc` with its data, and returns the end.
 * `p` must have space for the data plus WAL_RECORD_OVERHEAD. */
uint8_t *wal_record_put(uint8_t *p, uint32_t *crc, enum wal_record_type type,
                        struct bytes data);
uint8_t *wal_record_put_entry(uint8_t *p, uint32_t *crc,
                              const struct raft_entry *entry);
/* Writes the crc record that starts a segment: the running crc and no data. */
uint8_t *wal_record_put_crc(uint8_t *p, uint32_t crc);

#define WAL_METADATA_MAX 22
uint8_t *wal_metadata_put(uint8_t *p, const struct wal_metadata *metadata);

/* Size and encoding of a walpb.Snapshot. `cs` is NULL for a WAL's first one. */
size_t wal_snapshot_size(uint64_t index, uint64_t term,
                         const struct raft_conf_state *cs);
uint8_t *wal_snapshot_put(uint8_t *p, uint64_t index, uint64_t term,
                          const struct raft_conf_state *cs);

/* ---- reading ------------------------------------------------------------- */

/* These extract the record length and the padding length from a frame. */
static inline uint64_t wal_frame_record_bytes(uint64_t frame)
{
    return frame & ((UINT64_C(1) << 56) - 1);
}

static inline uint64_t wal_frame_pad_bytes(uint64_t frame)
{
    return frame >> 63 ? (frame >> 56) & 7 : 0;
}

/* Returns true if `head` cannot be the start of a record of `length` bytes. `head`
 * may end inside the record's head. */
bool wal_record_contradicts(struct bytes head, uint64_t length);

/* Maximum bytes of a record before its data. */
#define WAL_RECORD_HEAD_MAX 33
/* Returns the length of the record that starts with `head` according to its own fields, or
 * 0 if they are incomplete or invalid. */
uint64_t wal_record_own_length(struct bytes head);

/* ERR_CORRUPT if it isn't a walpb.Record. */
int wal_record_get(struct wal_record *record, struct bytes in);
int wal_metadata_get(struct wal_metadata *metadata, struct bytes in);
/* The caller closes snapshot->conf_state. */
int wal_snapshot_get(struct wal_snapshot *snapshot, struct bytes in);

#endif
