/* Makes an unknown peer without a leader's entries wait until this member
 * reaches a majority, which may know that the peer was emptied
 * (chorad/identity.h). That delays an election only briefly, because an
 * election needs a majority too. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"

/* A member's client URLs are listed once the cluster has committed them. */
void standing_note_join(struct standing *standing,
                        const struct cluster_list *listed)
{
    standing->joins_unused_cluster = true;
    for (size_t i = 0; i < listed->n; i++)
        if (listed->members[i].client_urls[0] != NULL)
            standing->joins_unused_cluster = false;
}

/* Deferred peers count, because a majority may need several of them. */
static size_t count_reached(const struct standing *standing,
                            const struct raft_ids *ids)
{
    size_t reached = 0;

    for (size_t i = 0; i < ids->count; i++)
        reached +=
            ids->ids[i] == standing->domain->member_id ||
            raft_ids_has(&standing->deferred_ids, ids->ids[i]) ||
            peers_active_since(standing->remote->peers, ids->ids[i]) != 0;
    return reached;
}

/* A joiner knows no voters until a leader has sent them. If the cluster has
 * committed an entry, no new peer can win an election, so the joiner needs none.
 * Otherwise all peers are new, and the members of the initial cluster are the
 * voters. */
static bool reaches_majority(const struct standing *standing)
{
    const struct raft_ids *voters = engine_voters(standing->engine);
    const struct raft_ids *peers = &standing->remote->peer_ids;

    if (voters->count == 0 && standing->joins_unused_cluster)
        return 1 + count_reached(standing, peers) > (1 + peers->count) / 2;
    return count_reached(standing, voters) > voters->count / 2;
}

static void log_deferral(struct standing *standing, uint64_t from)
{
    /* A member that has just started may not know the voters yet. */
    if (engine_voter_count(standing->engine) > 0 &&
        log_rate_is_due(&standing->deferral_log_ns, clock_mono_ns(),
                        STANDING_LOG_EVERY_NS))
        log_warn("a new member has to wait, because too few voters are "
                 "reachable for a quorum; start the other members",
                 LOG_HEX("remote-peer-id", from));
}

bool standing_defer_new_peer(struct standing *standing, uint64_t from,
                             const struct identity *peer)
{
    const struct engine *engine = standing->engine;

    if (!engine_has_leader(engine) &&
        raft_ids_has(&standing->remote->peer_ids, from) &&
        identity_directory(&standing->identity, from) == 0 && peer->is_new) {
        /* The set is emptied regularly, so that stopped peers leave it. */
        if (clock_mono_ns() >= standing->deferred_ends_ns) {
            raft_ids_close(&standing->deferred_ids);
            standing->deferred_ends_ns = clock_mono_ns() + FIRST_CONTACT_NS;
        }
        raft_ids_add(&standing->deferred_ids, from);
        if (!reaches_majority(standing)) {
            log_deferral(standing, from);
            return true;
        }
    }
    raft_ids_remove(&standing->deferred_ids, from);
    return false;
}
