/* Decodes .snap files: snappb.snapshot { crc 1, data 2 } around a
 * raftpb.Snapshot, whose data is the v2 store. */
#include "internal.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/pb.h"
#include "chorad/raftpb.h"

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
