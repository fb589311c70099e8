/* What etcd before 3.6 left of its members: a .snap file, the v2 store in it,
 * entries of the log. The first byte says which of them the rest is. */
#include "chorad/base/check.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/log.h"
#include "chorad/base/pb.h"
#include "node/member_table/internal.h"
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_store(struct bytes json, const struct raft_conf_state *conf)
{
    struct table_evidence evidence = {.v2 = cluster_new(),
                                      .conf = raft_conf_state_copy(conf)};
    struct cluster *database = cluster_new();
    struct errmsg msg = {""};
    bool has_keys;
    int err = cluster_read_v2_store(evidence.v2, json, &has_keys, &msg);

    if (err == 0)
        err = table_resolve(database, &evidence, &msg);
    CHECK(err == 0 || msg.text[0] != '\0');
    free(cluster_v2_store(database));
    cluster_close(database);
    table_evidence_close(&evidence);
}

static void read_file(struct bytes file)
{
    struct raft_snapshot *snapshot;

    if (snap_file_read(file, &snapshot) < 0)
        return;
    read_store(snap_v2_store(snapshot), &snapshot->conf_state);
    raft_snapshot_unref(snapshot);
}

/* The envelope put right, so that what is in it is reached. */
static void read_inner(struct bytes inner)
{
    uint8_t *file = mem_alloc(inner.len + 32);
    uint8_t *end = pb_put_u64(file, 1, crc32c(0, inner.data, inner.len));

    end = pb_put_bytes(end, 2, inner);
    read_file(bytes_of(file, (size_t)(end - file)));
    free(file);
}

static void apply_entries(struct bytes in)
{
    struct table_evidence evidence = {.v2 = cluster_new()};

    while (in.len >= 2) {
        struct raft_entry entry = {
            .type = in.data[0] % 3, .data = in.data + 2, .len = in.data[1]};

        if (entry.len > in.len - 2)
            entry.len = (uint32_t)(in.len - 2);
        (void)table_replay_entry(&evidence, &entry);
        in = bytes_of(in.data + 2 + entry.len, in.len - 2 - entry.len);
    }
    table_evidence_close(&evidence);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes rest;

    if (size == 0)
        return 0;
    log_set_level(LOG_FATAL);
    rest = bytes_of(data + 1, size - 1);
    switch (data[0] % 4) {
    case 0:
        read_file(rest);
        break;
    case 1:
        read_inner(rest);
        break;
    case 2:
        read_store(rest, &(struct raft_conf_state){0});
        break;
    default:
        apply_entries(rest);
    }
    return 0;
}
