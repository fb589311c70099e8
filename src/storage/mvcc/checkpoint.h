/* Defines the checkpoint file, which holds the index at one revision so that startup
 * reads only the newer records.
 *
 *     file    "chorad" | 0 | version 2 | stamp u64 | blocks
 *     block   bytes u32 | crc u32 | payload      little endian; the CRC-32C covers
 *             stamp u64, the block's number (from 0) u64, and the payload
 *     first   'H' | revision | compacted + 1
 *     others  'K' | keys, ascending within and across blocks
 *     last    'E' | number of keys | number of revisions
 *     key     length of the prefix shared with the previous key, 0 for a block's
 *             first | suffix length | suffix | revisions * 2, + 1 with a lease |
 *             lease id, if any | the oldest revision | the newer revisions
 *     oldest  main | sub * 2, + 1 for a tombstone | record length |
 *             main - created | version
 *     newer   main - previous main | sub * 2, + 1 for a tombstone | record length
 *
 * Numbers without a size are varints.
 *
 * Two checks keep startup from using a checkpoint that does not match the store. First,
 * the store must hold its stamp. The store keeps the two newest stamps, and writes each
 * with or after all records that its checkpoint covers. Second, no compaction may have
 * passed the checkpoint's revision, because the newer records would then no longer show
 * all changes since. */
#ifndef CHORAD_MVCC_CHECKPOINT_H
#define CHORAD_MVCC_CHECKPOINT_H

#include "chorad/base/pb.h"
#include "internal.h"

#define CHECKPOINT_FILE "index"
#define CHECKPOINT_MAGIC UINT64_C(0x02006461726f6863) /* name and version */
#define CHECKPOINT_HEAD_LEN 16
#define CHECKPOINT_BLOCK_LEN 8 /* the header before a block's payload */
/* A block grows until it holds all revisions of its last key, up to this limit. */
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
/* Appends a key; the caller must then append `revisions` revisions. `last` is the
 * previous key, or empty for a block's first. */
void checkpoint_put_key(struct buf *out, struct bytes last, struct bytes key,
                        int64_t lease, uint32_t revisions);
/* Appends a revision. `before` is the key's previous revision; NULL for the oldest. */
void checkpoint_put_rev(struct buf *out, const struct item_rev *rev,
                        const struct item_rev *before);

/* Decode the first and the last block's payload. ERR_MALFORMED. */
int checkpoint_get_head(struct bytes payload, struct checkpoint_head *head);
int checkpoint_get_end(struct bytes payload, struct checkpoint_end *end);

/* Decodes the keys of consecutive payloads. */
struct checkpoint_keys {
    int64_t revision; /* the checkpoint's; no key has a newer one */
    struct buf last;  /* the key decoded last */
    bool any;         /* a key has been decoded */
    bool first;       /* the next key is its payload's first */
    struct pb_reader in;
};
int checkpoint_keys_begin(struct checkpoint_keys *keys, struct bytes payload);
static inline bool checkpoint_keys_left(const struct checkpoint_keys *keys)
{
    return keys->in.at != keys->in.end;
}
/* Decodes the next key into keys->last and its revisions into `item`, whose history the
 * caller then owns. ERR_MALFORMED, also for contents that no index can have. */
int checkpoint_keys_next(struct checkpoint_keys *keys, struct item *item);

/* ---- files ---- */

/* Controls checkpoint_write. It pauses between blocks unless `hurry` is set, and ends
 * with ERR_CANCELED once *stop is true. */
struct checkpoint_pace {
    const atomic_bool *stop; /* or NULL */
    bool hurry;
};
/* Writes a checkpoint and renames it into place. New compactions wait while it is
 * written. ERR_BUSY: a compaction is running. */
int checkpoint_write(struct mvcc *mvcc, struct checkpoint_pace pace,
                     struct errmsg *msg);

/* The revisions of the store's last finished and last scheduled compaction. */
struct checkpoint_at {
    int64_t finished;
    int64_t scheduled;
};
struct checkpoint_found {
    int64_t revision;
    uint64_t revisions; /* the number of revisions in the index */
    bool leases;        /* some key has a lease */
};
/* Loads the checkpoint into the empty index, without the revisions that
 * compactions up to at.finished have removed. After an error the index is empty
 * and `msg` gives the reason. ERR_NOTFOUND: there is no checkpoint.
 * ERR_COMPACTED: at.finished or at.scheduled is beyond its revision. */
int checkpoint_read(struct mvcc *mvcc, struct checkpoint_at at,
                    struct checkpoint_found *found, struct errmsg *msg);

/* Starts the thread that writes checkpoints. */
void checkpoint_start(struct mvcc *mvcc);
/* Stops that thread, and writes a final checkpoint if the next startup would otherwise
 * read many records. The store must be stopped. */
void checkpoint_stop(struct mvcc *mvcc);

#endif
