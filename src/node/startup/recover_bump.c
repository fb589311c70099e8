/* Applies a recovered member's WAL without Raft, and then increases its revision (step 2
 * in recover.c). */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"

#include <inttypes.h>

static int apply_change_without_raft(const struct startup *startup,
                                     const struct raft_entry *entry)
{
    const struct domain *domain = startup->domain;
    struct raft_conf_change cc;
    struct cluster_change change;
    int err =
        raft_conf_change_decode(&cc, entry->type, entry->data, entry->len);

    if (err < 0 || !cc.v1 || cc.change_count != 1)
        return err < 0 ? err : ERR_UNSUPPORTED;
    change = cluster_change_of(&cc);
    if (cluster_check(domain->cluster, &change,
                      startup->config->max_learners) == 0)
        cluster_apply(domain->cluster, &change);
    else
        cluster_note_refusal(domain->cluster, &change);
    cluster_save_raft_conf(domain->cluster);
    store_mark(domain->store, entry->index, entry->term);
    return 0;
}

static int apply_without_raft(void *arg, const struct raft_entry *entry,
                              struct errmsg *msg)
{
    const struct startup *startup = arg;
    const struct domain *domain = startup->domain;
    struct apply_job job = {.entry = entry, .now_ns = clock_mono_ns()};
    struct apply_result result = {0};
    int err = entry->type == RAFT_ENTRY_NORMAL
                  ? apply_entry(domain->apply, &job, &result)
                  : apply_change_without_raft(startup, entry);

    buf_close(&result.body);
    if (err == 0 && domain_unflushed_bytes(domain) >= REPLAY_BACKLOG_BYTES)
        err = store_flush_wait(domain->store);
    return err < 0 ? err_set(msg, err, "failed to apply entry %" PRIu64 ": %s",
                             entry->index, err_text(err))
                   : 0;
}

static int flush_recovered_store(const struct domain *domain,
                                 struct errmsg *msg)
{
    int err = store_flush_wait(domain->store);

    return err < 0 ? err_set(msg, err, "failed to write the store in %s: %s",
                             domain->dir, err_text(err))
                   : 0;
}

static int apply_whole_log(struct startup *startup,
                           const struct wal_contents *log, uint64_t applied,
                           struct errmsg *msg)
{
    struct wal_visit visit = {
        .after = applied, .entry = apply_without_raft, .arg = startup};
    int err;

    domain_start(startup->domain);
    err = wal_contents_visit(log, &visit, msg);
    return err < 0 ? err : flush_recovered_store(startup->domain, msg);
}

static int record_snapshot_at(struct startup *startup, struct wal_position last,
                              struct errmsg *msg)
{
    struct raft_conf_state conf = cluster_raft_conf(startup->domain->cluster);
    struct raft_snapshot *snapshot;
    int err;

    snapshot = raft_snapshot_new(last.index, last.term, &conf, NULL);
    err = engine_write_wal(startup->engine,
                           &(struct wal_batch){.snapshot = snapshot}, msg);
    raft_snapshot_unref(snapshot);
    raft_conf_state_close(&conf);
    return err;
}

int startup_bump_revision(struct startup *startup,
                          const struct wal_contents *log, uint64_t applied,
                          int64_t revision, struct errmsg *msg)
{
    struct domain *domain = startup->domain;
    uint64_t index = wal_contents_last(log);
    struct wal_position last = {index, wal_contents_term(log, index)};
    int err = apply_whole_log(startup, log, applied, msg);

    if (err == 0)
        (void)etcd_return_end(startup->config->data_dir,
                              "a recovery increases the revision");
    if (err == 0 && log->entry_count > 0)
        err = record_snapshot_at(startup, last, msg);
    if (err < 0 || mvcc_revision(domain->mvcc) >= revision)
        return err;
    log_warn("increasing the revision and compacting all earlier ones",
             LOG_I64("revision", mvcc_revision(domain->mvcc)),
             LOG_I64("new-revision", revision));
    mvcc_drop_checkpoint(domain->dir);
    mvcc_bump_store(domain->store, revision);
    store_mark(domain->store, last.index, last.term);
    return flush_recovered_store(domain, msg);
}
