/* Encodes and decodes .snap files: snappb.snapshot { crc 1, data 2 } around a
 * raftpb.Snapshot, whose data is the v2 store. */
#include "internal.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/file.h"
#include "chorad/base/pb.h"
#include "chorad/raftpb.h"
#include <stdlib.h>

enum { SNAP_FIELD_CRC = 1, SNAP_FIELD_DATA = 2 };

int snap_file_read(struct bytes file, struct raft_snapshot **snapshot)
{
    struct pb_reader r = {file.data, file.data + file.len};
    struct bytes data = {0};
    struct pb_field f;
    uint64_t crc = 0;
    int err;

    while ((err = pb_next(&r, &f)) > 0) {
        if (f.number == SNAP_FIELD_CRC && f.wire == PB_VARINT)
            crc = f.value;
        else if (f.number == SNAP_FIELD_DATA && f.wire == PB_LEN)
            data = f.bytes;
    }
    /* etcd writes the file under its final name, so a crash can leave it
     * truncated. */
    if (err < 0 || data.len == 0 || crc != crc32c(0, data.data, data.len))
        return ERR_CORRUPT;
    return raftpb_snapshot_get(snapshot, data) < 0 ? ERR_CORRUPT : 0;
}

static int write_snap_envelope(const char *path, struct bytes data,
                               struct errmsg *msg)
{
    uint32_t crc = crc32c(0, data.data, data.len);
    uint8_t *file = mem_alloc(pb_u64_size(SNAP_FIELD_CRC, crc) +
                              pb_bytes_size(SNAP_FIELD_DATA, data));
    uint8_t *end = pb_put_bytes(pb_put_u64(file, SNAP_FIELD_CRC, crc),
                                SNAP_FIELD_DATA, data);
    int err = file_write_atomic(path, file, (size_t)(end - file), 0600, msg);

    free(file);
    return err;
}

int member_table_write_snap(const char *path, struct wal_position snapshot,
                            const struct cluster *cluster, struct errmsg *msg)
{
    struct raft_snapshot *with_table =
        cluster_snapshot(cluster, snapshot.index, snapshot.term);
    uint8_t *data = mem_alloc(raftpb_snapshot_size(with_table));
    uint8_t *end = raftpb_snapshot_put(data, with_table);
    int err =
        write_snap_envelope(path, bytes_of(data, (size_t)(end - data)), msg);

    free(data);
    raft_snapshot_unref(with_table);
    return err;
}
