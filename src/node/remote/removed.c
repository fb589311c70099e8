/* Tells which members were removed, so that no messages are exchanged with them. */
#include "node/remote.h"

struct removal_search {
    struct remote *remote;
    uint64_t commit;
};

static int note_removal(void *arg, const struct raft_entry *entry,
                        struct errmsg *msg)
{
    const struct removal_search *search = arg;
    struct remote *remote = search->remote;
    struct raft_conf_change cc;

    (void)msg;
    if (entry->index <= search->commit &&
        raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) ==
            0 &&
        cc.change_count == 1 && cc.changes[0].type == RAFT_CONF_REMOVE_NODE &&
        cc.changes[0].node_id != remote->domain->member_id) {
        raft_ids_add(&remote->leaving_ids, cc.changes[0].node_id);
        remote->leaving_index = entry->index;
    }
    return 0;
}

/* A recovery appends removals to the WAL, and applying a long WAL takes many
 * event-loop iterations. The removed members are therefore shut out from
 * startup on. Otherwise one with the old history could overwrite this member's
 * log, or report this member as removed. */
int remote_note_removals(struct remote *remote, const struct wal_contents *log,
                         uint64_t applied, struct errmsg *msg)
{
    struct removal_search search = {remote, log->hard_state.commit};
    struct wal_visit visit = {.after = applied,
                              .only_changes = true,
                              .entry = note_removal,
                              .arg = &search};

    return wal_contents_visit(log, &visit, msg);
}

/* Once the removals are applied, cluster_is_removed reports these members. */
bool remote_is_leaving(const struct remote *remote, uint64_t id)
{
    return engine_applied(remote->engine) < remote->leaving_index &&
           raft_ids_has(&remote->leaving_ids, id);
}

bool remote_is_removed(const struct remote *remote, uint64_t id)
{
    return cluster_is_removed(remote->domain->cluster, id) ||
           remote_is_leaving(remote, id);
}
