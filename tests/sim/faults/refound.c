/* Empties a majority of the members, which then found a second cluster with the same
 * ids, and checks that the survivors of the first stay apart from it. */
#include "refound.h"

#include "checks/rules.h"
#include "node/internal.h"
#include "run.h"
#include "system/member.h"
#include "volume.h"

#define REFOUND_NS (8 * SIM_S)

static bool refounded[SIM_SLOTS];

/* The flags found the same cluster again only if the membership has not changed. */
static bool has_only_founders(void)
{
    for (unsigned i = 0; i < member_settings.first_members; i++)
        if (member_at(i)->id != cluster_member_id(member_urls(i), "sim"))
            return false;
    return true;
}

static void restart_member(void *arg)
{
    member_crash(arg, sim_chance(500));
    member_start(arg);
}

static void empty_majority(unsigned n)
{
    unsigned first = (unsigned)sim_below(n);
    unsigned count = (unsigned)sim_between(n / 2 + 1, n - 1);

    for (unsigned i = 0; i < n; i++) {
        struct member *m = member_at((first + i) % n);

        member_crash(m, false);
        refounded[m->slot] = i < count;
        if (refounded[m->slot])
            volume_empty(m->slot, VOLUME_BOTH);
        /* A survivor returns before or after the second cluster's first election. */
        sim_at(sim_below(i < count ? SIM_S / 2 : 3 * SIM_S), NULL,
               restart_member, m);
    }
}

/* Its initial corruption check waits for each member of the other history in turn. */
static const char *survivor_starting(void)
{
    for (unsigned i = 0; i < member_settings.first_members; i++)
        if (!refounded[i] && member_life(i) == NULL)
            return "a survivor does not run beside the other history";
    return NULL;
}

static void check_apart(unsigned slot)
{
    const struct life *life = member_life(slot);

    /* It may be waiting for the survivors to have a quorum. */
    if (life == NULL && refounded[slot] && member_settings.auto_rejoin)
        return;
    SIM_RULE(life != NULL, "%u does not run beside the other history", slot);
    if (refounded[slot]) {
        SIM_RULE(mvcc_revision(life->node->domain.mvcc) == 1,
                 "%u has data of the first history", slot);
        return;
    }
    SIM_RULE(!engine_has_leader(life->node->engine),
             "%u has a leader although its majority is lost", slot);
}

void refound_run(void)
{
    unsigned n = member_settings.first_members;
    uint64_t end_ns = sim.now_ns + REFOUND_NS;

    /* With --bootstrap-require-all, a majority cannot found a cluster. */
    if (!has_only_founders() || member_settings.resizable)
        return;
    sim_say("a majority founds the cluster again");
    rules_end();
    empty_majority(n);
    sim_at(sim_between(3 * SIM_S, 5 * SIM_S), NULL, restart_member,
           member_at((unsigned)sim_below(n)));
    while (sim.now_ns < end_ns && sim_step())
        continue;
    run_await(survivor_starting);
    for (unsigned i = 0; i < n; i++)
        check_apart(i);
}

bool refound_has_emptied(unsigned slot)
{
    return refounded[slot];
}

void refound_check_message(unsigned from, unsigned to)
{
    SIM_RULE(refounded[from] == refounded[to],
             "%u accepts a message from %u, which has another history", to,
             from);
}
