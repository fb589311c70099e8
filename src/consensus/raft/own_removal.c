/* Keeps a voter in the cluster until another voter has its removal on disk.
 *
 * Removing one of an even number of voters lowers the quorum. The voters that remain may
 * then be a quorum only if they know of the commit, and be unable to commit the removal
 * again on their own. The removed voter therefore writes no commit index that covers its
 * removal. It does not apply the removal, and it votes, campaigns and leads as before, also
 * after a restart. That is safe, because Raft allows any voter to lag by one change.
 *
 * Another voter refuses the removed voter once it has synced that commit index and has applied
 * the removal. That refusal ends the wait. */
#include "internal.h"

static bool removes_self(const struct raft *r, const struct raft_entry *entry)
{
    struct raft_conf_change cc;

    return entry->type == RAFT_ENTRY_CONF_CHANGE &&
           raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) ==
               0 &&
           cc.changes[0].type == RAFT_CONF_REMOVE_NODE &&
           cc.changes[0].node_id == r->id;
}

enum raft_own_removal raft_own_removal(const struct raft *r)
{
    const struct raft_ids *voters = &r->trk.conf.voters;
    uint64_t index = r->log.conf_index;

    if (index <= r->prev_hard.commit || index <= r->log.base ||
        index > rlog_last(&r->log) || !r->config.async_storage ||
        r->log.is_removal_reported || voters->count % 2 != 0 ||
        !raft_ids_has(voters, r->id) ||
        !removes_self(r, rlog_at(&r->log, index)))
        return RAFT_NO_OWN_REMOVAL;
    return index <= r->log.committed ? RAFT_OWN_REMOVAL_COMMITTED
                                     : RAFT_OWN_REMOVAL_APPENDED;
}

uint64_t core_storable_commit(const struct raft *r)
{
    return raft_own_removal(r) == RAFT_OWN_REMOVAL_COMMITTED
               ? r->log.conf_index - 1
               : r->log.committed;
}

void raft_report_removed(struct raft *r)
{
    r->log.is_removal_reported = true;
}
