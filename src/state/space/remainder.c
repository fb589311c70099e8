/* Accounts for the part of the database that a list of folders does not cover. */
#include "chorad/space.h"

#include "chorad/base/key_prefix.h"

/* A lease's record has about 35 bytes in LMDB, in pages that are between half and completely full. */
#define LEASE_STORED_BYTES 50

struct space_remainder space_remainder(struct mvcc *mvcc, struct store *store,
                                       const struct space_folders *folders,
                                       size_t leases)
{
    struct space_remainder rest = {0};
    uint64_t record_bytes;

    if (folders->prefix.len > 0) {
        struct buf end = {0};

        key_prefix_end(&end, folders->prefix);
        /* As the end of a range, "\0" means that there is none. */
        if (bytes_cmp(folders->prefix, bytes_of("", 1)) != 0)
            rest.outside = mvcc_usage(mvcc, bytes_of("", 0), folders->prefix);
        if (bytes_cmp(bytes_of(end.data, end.len), bytes_of("", 1)) != 0)
            mvcc_usage_add(
                &rest.outside,
                mvcc_usage(mvcc, bytes_of(end.data, end.len), bytes_of("", 0)));
        buf_close(&end);
    }
    record_bytes =
        mvcc_usage_bytes(folders->total) + mvcc_usage_bytes(rest.outside);
    rest.size = store_size(store);
    /* A compaction and a defragmentation may have run since the keys were added up. */
    if (rest.size.total > record_bytes)
        rest.overhead_bytes = rest.size.total - record_bytes;
    rest.lease_bytes = (uint64_t)leases * LEASE_STORED_BYTES;
    if (rest.lease_bytes > rest.overhead_bytes)
        rest.lease_bytes = rest.overhead_bytes;
    return rest;
}
