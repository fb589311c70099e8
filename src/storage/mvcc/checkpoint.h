/* Defines the checkpoint file, which holds the index at one revision so that startup
 * reads only the newer records.
 *
 *     file    "chorad" | 0 | version 2 | stamp u64 | blocks
 *     block   bytes u32 | crc u32 | payload      little endian; the CRC-32C is
 *             of stamp u64, the block's number from 0 u64, and the payload
 *     first   'H' | revision | compacted + 1
 *     others  'K' | keys in order, across blocks, too
 *     last    'E' | how many keys | how many revisions
 *     key     leading bytes shared with the key before, 0 for the block's
 *             first | how many others | they | revisions * 2, and 1 more for a
 *             lease | its id, if so | the oldest revision | the newer ones
 *     oldest  main | sub * 2, and 1 more for a tombstone | bytes of its record |
 *             main - created | version
 *     newer   main - that of the one before | sub * 2 + 1 or 0 | bytes
 *
 * Numbers without a size are varints.
 *
 * Two things make sure that it isn't taken for what it isn't. The store holds
 * the stamps of the two newest ones: it got them together with, or after, all
 * that the checkpoint has, and another store has others. And a start takes it
 * only if no compaction has gone beyond its revision, as then the records behind
 * it would no longer tell all that has happened since. */
#ifndef CHORAD_MVCC_CHECKPOINT_H
#define CHORAD_MVCC_CHECKPOINT_H

#include "chorad/base/pb.h"
#include "internal.h"

#define CHECKPOINT_FILE "index"
#define CHECKPOINT_MAGIC UINT64_C(0x02006461726f6863) /* name and version */
#define CHECKPOINT_HEAD_LEN 16
#define CHECKPOINT_BLOCK_LEN 8 /* in front of its payload */
/* A block is as long as the revisions of one key need. */
#define CHECKPOINT_PAYLOAD_MAX ((size_t)1 << 30)

struct checkpoint_head {
    int64_t revision;
    int64_t compacted; /* -1: never */
};

struct checkpoint_end {
    uint64_t keys;
    uint64_t revisions;
};

/* ---- payloads: checkpoint_code.c ---- */

enum checkpoint_kind {
    CHECKPOINT_HEAD = 'H',
    CHECKPOINT_KEYS = 'K',
    CHECKPOINT_END = 'E',
};

uint32_t checkpoint_crc(uint64_t stamp, uint64_t number, struct bytes payload);

void checkpoint_put_head(struct buf *out, const struct checkpoint_head *head);
void checkpoint_put_end(struct buf *out, const struct checkpoint_end *end);
/* The key behind `last`, which is empty for a block's first; so many revisions
 * have to follow. */
void checkpoint_put_key(struct buf *out, struct bytes last, struct bytes key,
                        int64_t lease, uint32_t revisions);
/* `before`: the key's revision before; NULL for the oldest. */
void checkpoint_put_rev(struct buf *out, const struct item_rev *rev,
                        const struct item_rev *before);

/* ERR_MALFORMED. */
int checkpoint_get_head(struct bytes payload, struct checkpoint_head *head);
int checkpoint_get_end(struct bytes payload, struct checkpoint_end *end);

/* Takes the keys of one payload after the other. */
struct checkpoint_keys {
    int64_t revision; /* none is newer */
    struct buf last;  /* the newest key */
    bool any;         /* there was one */
    bool first;       /* of its payload */
    struct pb_reader in;
};
int checkpoint_keys_begin(struct checkpoint_keys *keys, struct bytes payload);
static inline bool checkpoint_keys_left(const struct checkpoint_keys *keys)
{
    return keys->in.at != keys->in.end;
}
/* The next one, with `last` for its key; its history is the caller's.
 * ERR_MALFORMED: also for what no index can have. */
int checkpoint_keys_next(struct checkpoint_keys *keys, struct item *item);

/* ---- files ---- */

/* checkpoint_write.c: writes one and puts it into its place, which compactions
 * wait for. It rests in between, unless `hurry` says not to, and ends with
 * ERR_CANCELED where `stop` does. ERR_BUSY: a compaction is under way. */
struct checkpoint_pace {
    const atomic_bool *stop; /* or NULL */
    bool hurry;
};
int checkpoint_write(struct mvcc *mvcc, struct checkpoint_pace pace,
                     struct errmsg *msg);

/* checkpoint_read.c: fills the empty index with what a store that is compacted
 * at `finished`, and is to be at `scheduled`, has up to a revision. After an
 * error the index is empty, and the message says what is wrong with the file;
 * ERR_NOTFOUND: there is none. */
struct checkpoint_at {
    int64_t finished;
    int64_t scheduled;
};
struct checkpoint_found {
    int64_t revision;
    uint64_t revisions; /* how many the index has */
    bool leases;        /* keys have some */
};
int checkpoint_read(struct mvcc *mvcc, struct checkpoint_at at,
                    struct checkpoint_found *found, struct errmsg *msg);

/* checkpoint.c: the thread that writes them. */
void checkpoint_start(struct mvcc *mvcc);
/* Ends it and, where the next start would have much to read, writes a last one.
 * The store has been stopped. */
void checkpoint_stop(struct mvcc *mvcc);

#endif
