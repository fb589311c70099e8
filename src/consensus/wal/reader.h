/* Reads one segment, record by record, checking frames and checksums. Does
 * no I/O of its own: bytes come from a source, a file or memory. */
#ifndef CHORAD_WAL_READER_H
#define CHORAD_WAL_READER_H

#include "record.h"

struct wal_source {
    /* The path, for messages. */
    const char *name;
    uint64_t size;
    /* Reads the `len` bytes at `offset` into `out`. The range must be within
     * `size`. */
    int (*read)(const struct wal_source *source, uint64_t offset, void *out,
                size_t len, struct errmsg *msg);
    const uint8_t *memory; /* wal_source_memory */
    int fd;                /* wal_source_file */
};

struct wal_source wal_source_memory(const char *name, struct bytes content);
/* Makes a source for a file. `fd` and `name` are borrowed. ERR_IO if fstat fails. */
int wal_source_file(struct wal_source *source, const char *name, int fd,
                    struct errmsg *msg);

struct wal_reader {
    const struct wal_source *source;
    /* This is the WAL's last segment, the only one that may end in a torn write. */
    bool last;
    /* Set after init: at the end of the last segment, search the rest of the file for
     * proof that synced records are missing. */
    bool find_holes;
    /* The running checksum is known: a crc record must agree with it. */
    bool seeded;
    /* Results: there are no more records; and the reason is a torn write. */
    bool ended;
    bool torn;
    uint32_t crc;
    /* The salt of the segment's sync marks. */
    uint32_t salt;
    /* The last valid record is a sync mark. */
    bool marked;
    /* The end of the last valid record. */
    uint64_t offset;
    /* The start of the record last returned. */
    uint64_t record_offset;
    /* The bytes read ahead; records point into it, entries share it. */
    struct shared *window;
    uint64_t window_offset;
};

/* Starts reading the first segment, whose leading crc record seeds the checksum. */
void wal_reader_init(struct wal_reader *r, const struct wal_source *source,
                     bool last);
/* Switches to the next segment, which must continue the checksum. */
void wal_reader_next_segment(struct wal_reader *r,
                             const struct wal_source *source, bool last);
void wal_reader_close(struct wal_reader *r);

/* Reads the next record, or sets `r->ended`. Also verifies and returns crc records.
 * The data points into r->window and is valid until the next call. On ERR_CORRUPT or
 * ERR_IO, `msg` names the file, and for damage also the offset and the remedy. */
int wal_reader_next(struct wal_reader *r, struct wal_record *record,
                    struct errmsg *msg);

/* Sets "<file>: byte <offset>: <text>; <what to do>" for the record last
 * returned and returns ERR_CORRUPT. */
int wal_reader_damaged(const struct wal_reader *r, struct errmsg *msg,
                       const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Like wal_reader_damaged, for a segment whose valid records end before `synced`. */
int wal_reader_lost(struct wal_reader *r, uint64_t synced, struct errmsg *msg);

#define WAL_ADVICE                                                             \
    "the WAL is damaged: remove this member from the cluster and add it "      \
    "again with an empty data directory"

#endif
