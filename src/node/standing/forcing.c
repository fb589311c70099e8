/* Records --force-new-cluster and recoveries in the identity. */
#include "internal.h"

#include "chorad/base/check.h"

/* An ignored flag is recorded before Raft opens, so that it never takes effect
 * later if it stays in the settings.
 *
 * The operator may have meant to force a copy of the directory, so the process must
 * show that it is the registered member (own_url.c). A member that was alone is
 * exempt, because a forced clone keeps its original's registered URL. */
int standing_note_force_flag(struct standing *standing, bool is_ignored,
                             bool restarts, struct errmsg *msg)
{
    struct identity *identity = &standing->identity;
    bool maybe_copy = is_ignored && restarts && !identity->was_alone;

    CHECK(!engine_has_raft(standing->engine));
    if (identity->forced == is_ignored && !maybe_copy)
        return 0;
    identity->forced = is_ignored;
    identity->was_alone &= is_ignored;
    identity->maybe_copy |= maybe_copy;
    return standing_save_identity(standing, msg);
}

void standing_note_history_ends(struct standing *standing, uint64_t last_index)
{
    struct identity *identity = &standing->identity;

    CHECK(!engine_has_raft(standing->engine));
    /* A restored member that has not run yet has no history id, and keeps the
     * parent that the restore recorded. */
    if (identity->history == 0)
        return;
    identity->parent = identity->history;
    identity->parent_index = last_index;
    standing->identity_changed = true;
}

int standing_begin_forcing(struct standing *standing, struct errmsg *msg)
{
    CHECK(!engine_has_raft(standing->engine));
    standing->identity.wal_lost = true;
    return standing_save_identity(standing, msg);
}

int standing_end_forcing(struct standing *standing, bool by_flag, uint64_t term,
                         struct errmsg *msg)
{
    struct identity *identity = &standing->identity;

    CHECK(!engine_has_raft(standing->engine));
    CHECK(standing->saved_identity.wal_lost);
    identity->wal_lost = false;
    identity->wal_unchecked = false;
    identity->maybe_copy = false;
    identity->removed = false;
    identity->first = false;
    identity->forced_history = by_flag;
    identity->forced = standing->config->flags.force_new_cluster;
    identity->was_alone = identity->forced;
    identity_stop_waiting(identity);
    standing_choose_history(standing, term);
    return standing_save_identity(standing, msg);
}
