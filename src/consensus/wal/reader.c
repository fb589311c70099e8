/* Reads records, and distinguishes a torn write from damage. After a torn write
 * the WAL is truncated. After damage the member must not start, because
 * truncating would lose acknowledged entries. */
#include "reader.h"
#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/file.h"
#include "chorad/base/pb.h"
#include "chorad/base/rare.h"
#include "mark.h"
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define WINDOW_BYTES (512 * 1024)
/* The unit that a disk writes atomically. A write cannot be torn within a
 * sector. */
#define SECTOR_BYTES 512
#define RECORD_MAX (UINT64_C(1) << 31)

/* ---- sources ------------------------------------------------------------- */

static int read_memory(const struct wal_source *source, uint64_t offset,
                       void *out, size_t len, struct errmsg *msg)
{
    (void)msg;
    memcpy(out, source->memory + offset, len);
    return 0;
}

struct wal_source wal_source_memory(const char *name, struct bytes content)
{
    return (struct wal_source){.name = name,
                               .size = content.len,
                               .read = read_memory,
                               .memory = content.data,
                               .fd = -1};
}

static int read_segment_file(const struct wal_source *source, uint64_t offset,
                             void *out, size_t len, struct errmsg *msg)
{
    int err = file_read_at(source->fd, offset, out, len, msg);

    return err < 0 ? err_wrap(msg, err, "%s", source->name) : 0;
}

int wal_source_file(struct wal_source *source, const char *name, int fd,
                    struct errmsg *msg)
{
    struct stat st;
    if (fstat(fd, &st) != 0)
        return err_errno(msg, errno, "%s", name);
    *source = (struct wal_source){.name = name,
                                  .size = (uint64_t)st.st_size,
                                  .read = read_segment_file,
                                  .fd = fd};
    return 0;
}

/* ---- window -------------------------------------------------------------- */

/* Loads the `len` bytes at `offset` into the window and points *out at them.
 * The range must be within the source. */
static int load_window(struct wal_reader *r, uint64_t offset, size_t len,
                       const uint8_t **out, struct errmsg *msg)
{
    uint64_t rest = r->source->size - offset;
    uint64_t have = 0;

    CHECK(len <= rest);
    if (r->window != NULL && offset >= r->window_offset &&
        offset < r->window_offset + r->window->len)
        have = r->window_offset + r->window->len - offset;
    if (have < len) {
        size_t want = len > WINDOW_BYTES ? len : WINDOW_BYTES;
        if (want > rest)
            want = (size_t)rest;
        struct shared *window = shared_new(want);
        if (have > 0)
            memcpy(window->data, r->window->data + (offset - r->window_offset),
                   have);
        int err = r->source->read(r->source, offset + have, window->data + have,
                                  want - (size_t)have, msg);
        if (err < 0) {
            shared_unref(window);
            return err;
        }
        shared_unref(r->window);
        r->window = window;
        r->window_offset = offset;
    }
    *out = r->window->data + (offset - r->window_offset);
    return 0;
}

void wal_reader_init(struct wal_reader *r, const struct wal_source *source,
                     bool last)
{
    *r = (struct wal_reader){.source = source, .last = last};
}

void wal_reader_next_segment(struct wal_reader *r,
                             const struct wal_source *source, bool last)
{
    shared_unref(r->window);
    r->window = NULL;
    r->source = source;
    r->last = last;
    r->ended = false;
    r->offset = 0;
    r->record_offset = 0;
}

void wal_reader_close(struct wal_reader *r)
{
    shared_unref(r->window);
    r->window = NULL;
}

/* ---- damage -------------------------------------------------------------- */

int wal_reader_damaged(const struct wal_reader *r, struct errmsg *msg,
                       const char *fmt, ...)
{
    char what[160];
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(what, sizeof(what), fmt, args);
    va_end(args);
    return err_set(msg, ERR_CORRUPT, "%s: byte %llu: %s; " WAL_ADVICE,
                   r->source->name, (unsigned long long)r->record_offset, what);
}

int wal_reader_lost(struct wal_reader *r, uint64_t synced, struct errmsg *msg)
{
    r->record_offset = r->offset;
    return wal_reader_damaged(
        r, msg, "no valid record, but the segment was synced up to byte %llu",
        (unsigned long long)synced);
}

/* Returns true if a sector that starts within the `len` bytes at `p` holds only
 * zeros. `offset` is the file offset of `p`. Segments are preallocated, so a
 * sector that a crash left unwritten reads as zeros. */
static bool has_unwritten_sector(const uint8_t *p, size_t len, uint64_t offset)
{
    size_t at = (size_t)(-offset % SECTOR_BYTES);

    for (; at < len; at += SECTOR_BYTES) {
        size_t n = len - at < SECTOR_BYTES ? len - at : SECTOR_BYTES;
        size_t i = 0;
        while (i < n && p[at + i] == 0)
            i++;
        if (i == n)
            return true;
    }
    return false;
}

/* Returns the length of the record at `p` according to its own fields, if it is
 * complete and continues the running checksum. Otherwise returns 0. */
static size_t whole_record(const struct wal_reader *r, const uint8_t *p,
                           size_t len)
{
    struct pb_reader in = {p, p + len};
    struct pb_field f;
    uint64_t crc = 0;

    for (uint32_t number = 1; number <= 3; number++) {
        if (pb_next(&in, &f) <= 0 || f.number != number ||
            f.wire != (number == 3 ? PB_LEN : PB_VARINT))
            return 0;
        if (number == 2)
            crc = f.value;
    }
    if (crc32c(r->crc, f.bytes.data, f.bytes.len) != crc)
        return 0;
    return (size_t)(in.at - p);
}

/* Compares the frame's length with the part of the record's head that is in the
 * same sector. Both were written atomically, so a mismatch means damage to one
 * of them. */
static int check_record_length(struct wal_reader *r, uint64_t announced,
                               struct errmsg *msg)
{
    uint64_t offset = r->record_offset + WAL_FRAME_BYTES;
    size_t len = (size_t)(-offset % SECTOR_BYTES);
    const uint8_t *p;

    if (r->source->size < offset)
        return 0;
    if (len > r->source->size - offset)
        len = (size_t)(r->source->size - offset);
    int err = load_window(r, offset, len, &p, msg);
    if (err < 0)
        return err;
    if (wal_record_contradicts(bytes_of(p, len), announced)) {
        MARK_RARE("wal: record length is damaged");
        return wal_reader_damaged(r, msg, "invalid record length");
    }
    return 0;
}

/* Reports damage if the record is valid at the length that its own fields give,
 * and the frame gives another. The frame's length may be too short, so the
 * record is loaded again. */
static int check_own_length(struct wal_reader *r, uint64_t announced,
                            struct errmsg *msg)
{
    uint64_t offset = r->record_offset + WAL_FRAME_BYTES;
    uint64_t rest = r->source->size - offset;
    uint64_t len = rest < WAL_RECORD_HEAD_MAX ? rest : WAL_RECORD_HEAD_MAX;
    const uint8_t *p;
    int err = load_window(r, offset, (size_t)len, &p, msg);

    if (err < 0)
        return err;
    len = wal_record_own_length(bytes_of(p, (size_t)len));
    if (len == 0 || len == announced || len > rest || len > RECORD_MAX)
        return 0;
    err = load_window(r, offset, (size_t)len, &p, msg);
    if (err == 0 && whole_record(r, p, (size_t)len) > 0)
        return wal_reader_damaged(r, msg, "invalid record length");
    return err;
}

static int end_torn(struct wal_reader *r)
{
    MARK_RARE("wal: last record is torn");
    r->torn = true;
    r->ended = true;
    return 0;
}

/* Decides whether the invalid record at r->record_offset is torn or damaged.
 * Its frame gives the length `announced`, of which `len` bytes are in the file.
 * A torn write ends the WAL and loses nothing that was acknowledged. Damage is
 * an error, because truncating there could lose acknowledged entries.
 *
 *   |frame|record 000000|   torn: a sector was never written
 *   |frame|record    EOF    torn: the file ends inside the record
 *   |frame|rec?rd.......|   damaged: fully written, but changed since
 *   |fr?me|head|            damaged: the head gives another length
 *   |fr?me|record|record|   damaged: a valid record has another length
 */
static int judge_broken(struct wal_reader *r, size_t len, uint64_t announced,
                        bool at_file_end, const char *what, struct errmsg *msg)
{
    uint64_t offset = r->record_offset + WAL_FRAME_BYTES;
    const uint8_t *p = NULL;

    /* Only the last segment can be torn, because earlier ones were truncated
     * and synced before the next began. Its first record cannot be torn,
     * because it was synced before the segment was renamed. */
    if (!r->last || !r->seeded)
        return wal_reader_damaged(r, msg, "%s", what);
    int err = check_record_length(r, announced, msg);
    if (err < 0)
        return err;
    if (len == 0)
        return end_torn(r);
    /* The range is extended to the end of its last sector. A record may end in
     * zeros of its own, so a sector counts as unwritten only if all of it is
     * zero. */
    uint64_t end =
        (offset + len + SECTOR_BYTES - 1) & ~(uint64_t)(SECTOR_BYTES - 1);
    if (end > r->source->size)
        end = r->source->size;
    err = load_window(r, offset, (size_t)(end - offset), &p, msg);
    if (err < 0)
        return err;
    if (!at_file_end &&
        !has_unwritten_sector(p, (size_t)(end - offset), offset)) {
        MARK_RARE("wal: last segment is damaged, not torn");
        return wal_reader_damaged(r, msg, "%s", what);
    }
    err = check_own_length(r, announced, msg);
    return err < 0 ? err : end_torn(r);
}

/* Handles a zero frame, which normally ends the segment's records. If the next
 * byte is in the same sector and is not zero, a record was written there and
 * its frame is damaged. */
static int end_of_log(struct wal_reader *r, struct errmsg *msg)
{
    uint64_t at = r->offset + WAL_FRAME_BYTES;
    uint64_t rest = r->source->size - at;
    const uint8_t *p;

    r->ended = true;
    if (rest == 0 || at % SECTOR_BYTES == 0)
        return 0;
    int err = load_window(r, at, 1, &p, msg);
    if (err < 0 || p[0] == 0)
        return err;
    return wal_reader_damaged(r, msg, "record length is zero");
}

/* ---- records ------------------------------------------------------------- */

static int check_crc_record(struct wal_reader *r,
                            const struct wal_record *record, struct errmsg *msg)
{
    if (record->type != WAL_CRC) {
        if (!r->seeded)
            return wal_reader_damaged(
                r, msg, "segment does not start with a CRC record");
        return 0;
    }
    if (record->data.len > 0)
        return wal_reader_damaged(r, msg, "CRC record contains data");
    /* A crc record repeats the running checksum. At the start of a segment,
     * this detects a missing or substituted segment. */
    if (r->seeded && record->crc != r->crc)
        return wal_reader_damaged(r, msg,
                                  "checksum %08x does not match %08x, the "
                                  "checksum of the preceding records",
                                  record->crc, r->crc);
    r->crc = record->crc;
    r->seeded = true;
    return 0;
}

/* Decodes the record in the `len` bytes at `p` and verifies its checksum. If it
 * is torn, sets r->ended and returns 0. */
static int parse_record(struct wal_reader *r, struct wal_record *record,
                        const uint8_t *p, size_t len, struct errmsg *msg)
{
    if (wal_record_get(record, bytes_of(p, len)) < 0)
        return judge_broken(r, len, len, false, "malformed record", msg);
    int err = check_crc_record(r, record, msg);
    if (err < 0)
        return err;
    if (record->type == WAL_CRC)
        return 0;
    uint32_t crc = crc32c(r->crc, record->data.data, record->data.len);
    if (crc != record->crc)
        return judge_broken(r, len, len, false, "checksum mismatch", msg);
    r->crc = crc;
    return 0;
}

/* Updates the segment's salt (see mark.h) from a sync mark. A segment that etcd
 * or an older release created has no mark before its metadata record, and uses
 * that record's checksum as its salt. */
static void learn_salt(struct wal_reader *r, const struct wal_record *record,
                       const uint8_t *frame, uint64_t size)
{
    struct wal_mark mark;

    r->marked = size == WAL_MARK_BYTES && wal_mark_get(&mark, frame, r->offset);
    if (record->type == WAL_METADATA && r->offset < WAL_MARK_BYTES)
        r->salt = record->crc;
    else if (r->marked)
        r->salt = mark.salt;
}

static int read_wal_record(struct wal_reader *r, struct wal_record *record,
                           struct errmsg *msg)
{
    uint64_t rest = r->source->size - r->offset;
    const uint8_t *p;

    if (rest == 0)
        r->ended = true;
    if (r->ended)
        return 0;
    r->record_offset = r->offset;
    if (rest < WAL_FRAME_BYTES)
        return judge_broken(r, 0, 0, true,
                            "segment ends inside a record length", msg);
    int err = load_window(r, r->offset, WAL_FRAME_BYTES, &p, msg);
    if (err < 0)
        return err;
    uint64_t frame = le_get_u64(p);
    if (frame == 0)
        return end_of_log(r, msg);
    uint64_t len = wal_frame_record_bytes(frame);
    uint64_t pad = wal_frame_pad_bytes(frame);
    rest -= WAL_FRAME_BYTES;
    /* The frame has no checksum, so any bit pattern that no writer produces
     * counts as damage. */
    if ((len + pad) % 8 != 0 || (frame >> 56 & 0x78) != 0 ||
        (pad == 0 && frame >> 56 != 0))
        return wal_reader_damaged(r, msg, "invalid record length");

    /* A length beyond the end of the file means a torn record or a damaged
     * frame. */
    uint64_t got = len + pad > rest ? rest : len + pad;
    if (len > RECORD_MAX)
        return wal_reader_damaged(
            r, msg, "record length of %llu bytes exceeds the limit",
            (unsigned long long)len);
    err = load_window(r, r->offset, WAL_FRAME_BYTES + (size_t)got, &p, msg);
    if (err < 0)
        return err;
    if (got < len + pad)
        return judge_broken(r, (size_t)got, len, true,
                            "record extends past the end of the segment", msg);
    err = parse_record(r, record, p + WAL_FRAME_BYTES, (size_t)len, msg);
    if (err < 0 || r->ended)
        return err;
    learn_salt(r, record, p, WAL_FRAME_BYTES + got);
    r->offset += WAL_FRAME_BYTES + got;
    return 0;
}

/* ---- holes --------------------------------------------------------------- */

/* Searches the rest of the file, after the last valid record, for sync marks.
 * Sets *synced to the highest synced offset that one of them states, or to
 * 0. */
static int find_synced_offset(struct wal_reader *r, uint64_t *synced,
                              struct errmsg *msg)
{
    *synced = 0;
    for (uint64_t at = r->offset; at + WAL_MARK_BYTES <= r->source->size;) {
        const uint8_t *p;
        int err = load_window(r, at, WAL_MARK_BYTES, &p, msg);

        if (err < 0)
            return err;
        for (uint64_t end = r->window_offset + r->window->len;
             at + WAL_MARK_BYTES <= end; at += 8, p += 8) {
            struct wal_mark mark;

            if (p[0] != 0 && wal_mark_get(&mark, p, at) &&
                mark.salt == r->salt && mark.synced > *synced)
                *synced = mark.synced;
        }
    }
    return 0;
}

int wal_reader_next(struct wal_reader *r, struct wal_record *record,
                    struct errmsg *msg)
{
    uint64_t synced;
    int err = read_wal_record(r, record, msg);

    if (err < 0 || !r->ended || !r->last || !r->find_holes)
        return err;
    err = find_synced_offset(r, &synced, msg);
    if (err < 0 || synced <= r->offset)
        return err;
    /* A sync mark states that records after r->offset were synced. The read is
     * repeated before they are reported as lost, because a running member may
     * have written them and the mark since the first read. */
    wal_reader_close(r);
    r->ended = false;
    r->torn = false;
    err = read_wal_record(r, record, msg);
    if (err < 0 || !r->ended)
        return err;
    return wal_reader_lost(r, synced, msg);
}
