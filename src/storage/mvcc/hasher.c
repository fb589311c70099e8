/* Decides which records HashKV covers, and adds them to its CRC. */
#include "internal.h"

#include "chorad/base/crc32c.h"
#include "record.h"

void hasher_init(struct hasher *hasher, int64_t compacted, int64_t rev,
                 bool keeps)
{
    *hasher =
        (struct hasher){.compacted = compacted, .rev = rev, .keeps = keeps};
    hasher->crc = crc32c(0, "key", 3);
    hasher->crc_all = hasher->crc;
    hasher->crc_newer = hasher->crc;
}

static void add_to_crc(uint32_t *crc, struct bytes key, struct bytes record)
{
    *crc = crc32c(crc32c(*crc, key.data, key.len), record.data, record.len);
}

void hasher_add(struct hasher *hasher, const struct rev_key *at, bool kept,
                struct bytes key, struct bytes record)
{
    if (at->rev.main > hasher->rev)
        return;
    /* Older etcd versions delete a tombstone at the compacted revision, and
     * newer ones keep it. Omitting it gives the same hash with both. */
    if (at->tombstone && at->rev.main == hasher->compacted)
        return;
    if (kept || !hasher->keeps || at->rev.main > hasher->compacted)
        add_to_crc(&hasher->crc, key, record);
    if (hasher->is_empty)
        add_to_crc(&hasher->crc_all, key, record);
    if (hasher->is_empty && at->rev.main > hasher->compacted)
        add_to_crc(&hasher->crc_newer, key, record);
}

/* etcd hashes all records if no key is kept. A tombstone at `rev` counts as a
 * kept key in a compaction, but not in a HashKV scan. If no key is live, the
 * two can therefore differ, and `alternative` is the result of the other
 * method. */
struct mvcc_hash hasher_result(const struct hasher *hasher)
{
    return (struct mvcc_hash){
        .hash = hasher->crc,
        .compact_rev = hasher->compacted,
        .hash_rev = hasher->rev,
        .has_alternative = hasher->is_empty && hasher->rev > hasher->compacted,
        .alternative = hasher->crc == hasher->crc_newer ? hasher->crc_all
                                                        : hasher->crc_newer};
}

bool mvcc_hash_matches(const struct mvcc_hash *own, uint32_t hash)
{
    return hash == own->hash ||
           (own->has_alternative && hash == own->alternative);
}
