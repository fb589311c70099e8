/* Reads the table of a member that has sent a snapshot. */
#include "internal.h"

#include "chorad/base/log.h"
#include <inttypes.h>

/* Only keys of the v2 API make a v2 store this large. It is then not parsed, and the
 * database's table must pass the check. */
#define V2_STORE_MAX_BYTES ((size_t)64 << 20)

static int read_sent_evidence(const struct raft_snapshot *snapshot,
                              struct table_evidence *evidence,
                              struct errmsg *msg)
{
    struct bytes json = snap_v2_store(snapshot);
    bool has_keys = json.len > V2_STORE_MAX_BYTES;
    int err = 0;

    evidence->conf = raft_conf_state_copy(&snapshot->conf_state);
    if (json.len > 0 && !has_keys) {
        evidence->v2 = cluster_new();
        err = cluster_read_v2_store(evidence->v2, json, &has_keys, msg);
    }
    if (has_keys)
        log_warn("the leader has keys of etcd's v2 API, which chorad does not "
                 "store",
                 LOG_STR("remedy", "migrate or remove them before the last "
                                   "etcd member leaves"));
    return err;
}

static int resolve_sent_table(struct store *store,
                              const struct raft_snapshot *snapshot,
                              struct errmsg *msg)
{
    struct table_evidence evidence = {0};
    struct cluster *cluster = NULL;
    int err = read_sent_evidence(snapshot, &evidence, msg);

    if (err == 0)
        err = cluster_open(store, &cluster, msg);
    if (err == 0)
        err = table_resolve(cluster, &evidence, msg);
    cluster_close(cluster);
    table_evidence_close(&evidence);
    return err != ERR_INVALID
               ? err
               : err_set(msg, err,
                         "%.200s. Restart the etcd members one at a time. Run "
                         "`etcdctl member remove` for each member that "
                         "differs, and add those again that are running; the "
                         "leader's next snapshot is then accepted",
                         msg->text);
}

/* etcd's database is ahead of its message while it replays its WAL after a restart.
 * The entries in between may have changed the members, so the message cannot correct
 * such a database. The sender tries again later. */
static int save_sent_table(struct store *store,
                           const struct raft_snapshot *snapshot,
                           struct errmsg *msg)
{
    uint64_t index;
    uint64_t term;
    int err;

    store_consistent_index(store, &index, &term);
    if (index != snapshot->index)
        return err_set(msg, ERR_INVALID,
                       "the database's members at index %" PRIu64
                       " differ from the message's at index %" PRIu64,
                       index, snapshot->index);
    store_mark(store, index, snapshot->term);
    err = store_flush_wait(store);
    return err < 0 ? err_set(msg, err, "failed to write the member table: %s",
                             err_text(err))
                   : 0;
}

int member_table_receive(const char *dir, const struct raft_snapshot *snapshot,
                         struct errmsg *msg)
{
    struct store_config config = {.dir = dir, .aside = true, .check_later = 1};
    struct store *store;
    int err = store_open(&config, &store, msg);

    if (err < 0)
        return err;
    err = resolve_sent_table(store, snapshot, msg);
    if (err == 0 && store_seq(store) > 0)
        err = save_sent_table(store, snapshot, msg);
    store_close(store);
    return err;
}
