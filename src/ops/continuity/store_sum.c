/* Computes the checksum by which a WAL recognizes the store that was restored with it. */
#include "chorad/continuity.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/pb.h"
#include "chorad/mvcc.h"

struct newest_put {
    uint64_t sum;
    uint32_t key_crc;
};

/* The key is field 1 of mvccpb.KeyValue. */
static uint32_t crc_of_key(struct bytes record)
{
    struct pb_reader r = {record.data, record.data + record.len};
    struct pb_field f;

    while (pb_next(&r, &f) > 0)
        if (f.number == 1 && f.wire == PB_LEN)
            return crc32c(0, f.bytes.data, f.bytes.len);
    return 0;
}

static int note_put(void *arg, struct bytes revision, struct bytes record)
{
    struct newest_put *newest = arg;
    uint32_t key_crc = crc_of_key(record);
    struct mvcc_rev rev;
    bool is_tombstone;

    if (mvcc_decode_rev(revision, &rev, &is_tombstone) < 0)
        return ERR_CORRUPT;
    /* An increase of the revision adds a record without a key. */
    if (record.len == 0)
        return 0;
    if (!is_tombstone)
        *newest = (struct newest_put){(uint64_t)rev.main << 32 |
                                          crc32c(0, record.data, record.len),
                                      key_crc};
    else if (key_crc == newest->key_crc)
        newest->sum = 0;
    return 0;
}

uint64_t continuity_sum_store(struct store *store)
{
    struct newest_put newest = {0};

    return store_load(store, STORE_KEY, note_put, &newest) < 0 ? 0 : newest.sum;
}
