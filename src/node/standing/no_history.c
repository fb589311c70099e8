/* Tells whether a member has nothing of its own yet. Five rules ask this, and
 * they differ in what they must not lose. An x marks a member that counts as
 * having nothing. All but the last have received no entry from a leader.
 *
 *                           founder  joiner  restored  imported  result
 *   no entry from a leader     x       x        x                peers defer it
 *   WAL names only founders    x                                 WAL_UNUSED at startup
 *   knows no cluster           x       1                         it offers no rejoin
 *   has no data                2      1,2                        WAL_UNUSED while it runs
 *   has no history             x       x                  2      it may be replaced
 *
 *   1  Unless it has learned the origin of a restored cluster.
 *   2  Until it learns a history id.
 *
 * A founding and a restore write term 1, and a leader's term is at least 2. In
 * the last two rules, a restored snapshot at revision 1 counts as a founding. */
#include "internal.h"

bool standing_has_entry_from_leader(const struct standing *standing)
{
    const struct raft *raft = engine_raft(standing->engine);
    uint64_t term;

    return raft_term_at(raft, raft_last_index(raft), &term) == 0 && term > 1;
}

bool standing_wal_names_only_founders(const struct wal_contents *log)
{
    return log->snapshot.index == 0 && log->entry_count > 0 &&
           log->entries[log->entry_count - 1].term <= 1;
}

static bool is_log_unused(const struct standing *standing)
{
    const struct engine *engine = standing->engine;

    return standing->identity.origin <= 1 && engine_applied_term(engine) <= 1 &&
           engine_last_index(engine) == engine_applied(engine) &&
           mvcc_revision(standing->domain->mvcc) == 1;
}

/* Only a leader sets the cluster version, so one without keys comes from a snapshot. */
bool standing_knows_no_cluster(const struct standing *standing)
{
    return is_log_unused(standing) &&
           cluster_version(standing->domain->cluster) == NULL;
}

bool standing_has_no_data(const struct standing *standing)
{
    return standing->identity.history == 0 && is_log_unused(standing);
}

bool standing_has_no_history(const struct standing *standing)
{
    const struct identity *identity = &standing->identity;

    return engine_last_index(standing->engine) == 0 ||
           is_log_unused(standing) ||
           (identity->history == 0 && identity->origin == 0);
}
