/* Follows each rejoin, crashes the joiner and the leader during it, and checks that
 * the cluster ends with the same voters under new ids. */
#include "rejoin.h"

#include "nemesis.h"
#include "node/internal.h"
#include "refound.h"

static void follow_rejoin(void *arg)
{
    struct member *m = arg;
    const struct life *joiner = member_life(m->slot);
    const struct life *victim = sim_chance(500) ? joiner : member_leader();

    if (joiner != NULL && !joiner->node->rejoin.active) {
        sim_say("%u has rejoined", m->slot);
        m->learner = false;
        /* The operator may have added the member under another id meanwhile. */
        m->id = joiner->node->domain.member_id;
        return;
    }
    if (victim != NULL && sim_chance(400))
        nemesis_moment(victim);
    sim_at(50 * SIM_MS, NULL, follow_rejoin, m);
}

void sim_rejoin_booted(struct member *m, const struct node *node)
{
    if (m->id == node->domain.member_id || !member_settings.auto_rejoin)
        return;
    if (!node->rejoin.active)
        return;
    /* A founder that has published but has no entry looks like one that was emptied. */
    SIM_RULE(m->was_harmed || !m->has_synced_entry ||
                 refound_has_emptied(m->slot),
             "%u rejoins although its data is sound", m->slot);
    sim_say("%u rejoins", m->slot);
    m->learner = true;
    sim_at(SIM_MS, NULL, follow_rejoin, m);
}

void sim_rejoin_check_move(const struct life *life)
{
    const struct member *m = member_at(life->slot);

    SIM_RULE(life->saw_quorum,
             "%u moves its data aside although it has seen no quorum", m->slot);
    SIM_RULE(m->was_harmed || m->removed || !m->has_synced_entry ||
                 refound_has_emptied(m->slot),
             "%u moves its data aside although that is sound", m->slot);
}

bool sim_rejoin_settled(const struct life *leader)
{
    const struct cluster *cluster = leader->node->domain.cluster;
    size_t n;

    if (!member_settings.auto_rejoin)
        return true;
    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        const struct member *m = member_at(i);
        const struct cluster_member *listed = cluster_find(cluster, m->id);

        if (member_counts(m) &&
            (m->learner || listed == NULL || listed->is_learner))
            return false;
    }
    (void)cluster_members(cluster, &n);
    return n == member_count();
}
