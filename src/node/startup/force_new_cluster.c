/* Implements --force-new-cluster: the last surviving member continues alone
 * with its data. No majority is available, so the member itself marks its WAL
 * entries as committed, and appends entries that remove the other members. */
#include "internal.h"

#include "chorad/base/log.h"
#include <stdlib.h>
#include <string.h>

static int change_conf(void *arg, const struct raft_entry *entry,
                       struct errmsg *msg)
{
    struct raft_conf_state *conf = arg;
    struct raft_conf_change cc;
    uint64_t id;

    if (raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) < 0)
        return err_set(msg, ERR_CORRUPT,
                       "the WAL contains a damaged configuration change; "
                       "restore a snapshot instead");
    if (cc.change_count != 1 || cc.changes[0].type == RAFT_CONF_UPDATE_NODE)
        return 0;
    id = cc.changes[0].node_id;
    raft_ids_remove(&conf->voters, id);
    raft_ids_remove(&conf->learners, id);
    if (cc.changes[0].type == RAFT_CONF_ADD_NODE)
        raft_ids_add(&conf->voters, id);
    else if (cc.changes[0].type == RAFT_CONF_ADD_LEARNER)
        raft_ids_add(&conf->learners, id);
    return 0;
}

/* Computes the voters and learners as they are after the last WAL entry. */
static int conf_at_end(const struct startup *startup,
                       const struct wal_contents *log, uint64_t applied,
                       struct raft_conf_state *conf, struct errmsg *msg)
{
    const struct raft_conf_state *stored = engine_conf(startup->engine);
    struct wal_visit visit = {.after = applied,
                              .only_changes = true,
                              .entry = change_conf,
                              .arg = conf};

    for (size_t i = 0; i < stored->voters.count; i++)
        raft_ids_add(&conf->voters, stored->voters.ids[i]);
    for (size_t i = 0; i < stored->learners.count; i++)
        raft_ids_add(&conf->learners, stored->learners.ids[i]);
    return wal_contents_visit(log, &visit, msg);
}

static bool removes_self(const struct startup *startup,
                         const struct raft_entry *entry)
{
    struct raft_conf_change cc;

    return entry->type != RAFT_ENTRY_NORMAL &&
           raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) ==
               0 &&
           cc.change_count == 1 &&
           cc.changes[0].type == RAFT_CONF_REMOVE_NODE &&
           cc.changes[0].node_id == startup->domain->member_id;
}

/* Marks the WAL's remaining entries as committed; etcd discards them instead.
 * Some may have been acknowledged to clients, because the commit index is
 * written later than the commit happens. Others may never have reached a
 * majority, but their clients got no response, so either outcome is valid, and
 * no other member remains to contradict it.
 *
 * An uncommitted removal of this member is discarded with all later entries,
 * because no member would be left. */
static void commit_rest(const struct startup *startup, struct wal_contents *log)
{
    uint64_t known = log->hard_state.commit;
    size_t kept = 0;

    while (kept < log->entry_count &&
           (log->entries[kept].index <= known ||
            !removes_self(startup, &log->entries[kept])))
        kept++;
    if (kept < log->entry_count)
        log_warn("discarding WAL entries from this member's removal onward",
                 LOG_U64("discarded-entries", log->entry_count - kept));
    while (log->entry_count > kept)
        raft_entry_unref(&log->entries[--log->entry_count]);
    if (kept > 0 && log->entries[kept - 1].index > known)
        log->hard_state.commit = log->entries[kept - 1].index;
}

static void append_committed(struct wal_contents *log, struct raft_entry entry)
{
    entry.term = log->hard_state.term;
    entry.index = ++log->hard_state.commit;
    log->entries = mem_realloc(log->entries, (log->entry_count + 1) *
                                                 sizeof(log->entries[0]));
    log->entries[log->entry_count++] = entry;
}

static void append_change(struct wal_contents *log,
                          enum raft_conf_change_type type, uint64_t id,
                          const char *context)
{
    struct raft_conf_change cc = {
        .v1 = true,
        .change_count = 1,
        .changes = {{type, id}},
        .context = bytes_of(context, strlen(context)),
    };

    append_committed(log, raft_conf_change_entry(&cc));
}

/* Appends the change that makes this member a voter, because it will be the
 * only one. */
static void keep_self(const struct startup *startup, bool is_learner,
                      struct wal_contents *log)
{
    struct cluster_member member = {.id = startup->domain->member_id};
    char *json = is_learner ? cluster_promote_json(member.id)
                            : cluster_member_json(&member);

    append_change(log, RAFT_CONF_ADD_NODE, member.id, json);
    free(json);
}

static void append_changes(const struct startup *startup,
                           const struct raft_conf_state *conf,
                           struct wal_contents *log)
{
    const struct raft_ids *const lists[] = {&conf->voters, &conf->learners};
    uint64_t self = startup->domain->member_id;

    /* This must precede the removals, because Raft refuses to remove its last
     * voter. */
    if (!raft_ids_has(&conf->voters, self))
        keep_self(startup, raft_ids_has(&conf->learners, self), log);
    for (size_t l = 0; l < 2; l++)
        for (size_t i = 0; i < lists[l]->count; i++)
            if (lists[l]->ids[i] != self)
                append_change(log, RAFT_CONF_REMOVE_NODE, lists[l]->ids[i],
                              CLUSTER_VACATE);
}

static int save_forced(struct startup *startup, const struct wal_contents *log,
                       size_t from, struct errmsg *msg)
{
    struct wal_batch batch = {
        .entries = log->entries + from,
        .entry_count = log->entry_count - from,
        .hard_state = &log->hard_state,
    };

    return engine_write_wal(startup->engine, &batch, msg);
}

static int remove_others(struct startup *startup, struct wal_contents *log,
                         uint64_t applied, struct errmsg *msg)
{
    struct raft_conf_state conf = {0};
    uint64_t committed;
    size_t kept;
    int err;

    /* The WAL's commit index can lag, but every applied entry was committed. */
    if (log->hard_state.commit < applied)
        log->hard_state.commit = applied;
    committed = log->hard_state.commit;
    commit_rest(startup, log);
    kept = log->entry_count;
    /* After a power failure, the WAL may have entries without the hard state
     * that was written with them. The entries that are appended next must not
     * have an older term. */
    if (kept > 0 && log->entries[kept - 1].term > log->hard_state.term) {
        log->hard_state.term = log->entries[kept - 1].term;
        log->hard_state.vote = 0;
    }
    err = conf_at_end(startup, log, applied, &conf, msg);
    if (err == 0)
        append_changes(startup, &conf, log);
    raft_conf_state_close(&conf);
    if (err == 0)
        err = save_forced(startup, log, kept, msg);
    if (err == 0)
        log_warn("forcing a new cluster with this member only",
                 LOG_HEX("cluster-id", startup->domain->cluster_id),
                 LOG_HEX("local-member-id", startup->domain->member_id),
                 LOG_U64("wal-commit-index", committed),
                 LOG_U64("commit-index", log->hard_state.commit));
    return err;
}

int startup_force_alone(struct startup *startup, struct wal_contents *log,
                        uint64_t applied, struct errmsg *msg)
{
    int err = standing_begin_forcing(startup->standing, msg);

    return err < 0 ? err : remove_others(startup, log, applied, msg);
}

int startup_append_empty(struct startup *startup, struct wal_contents *log,
                         struct errmsg *msg)
{
    append_committed(log, (struct raft_entry){.type = RAFT_ENTRY_NORMAL});
    return save_forced(startup, log, log->entry_count - 1, msg);
}
