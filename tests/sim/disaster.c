/* Implements disaster.h. */
#include "disaster.h"

#include "commands.h"
#include "disk.h"
#include "ledger.h"
#include "member.h"
#include "net.h"
#include "node/internal.h"
#include "rules.h"
#include "run.h"
#include "volume.h"

enum remedy { REMEDY_RECOVER, REMEDY_FORCE, REMEDY_RESTORE, REMEDIES };

struct disaster {
    enum remedy remedy;
    unsigned size;
    struct member *survivor;
    uint64_t old_history;
    int64_t
        kept; /* the old history's writes up to this revision must survive */
    int64_t reached; /* the old history's revision when it stopped */
    bool
        must_cancel; /* the old members were serving when the survivor started */
};

static void pass(uint64_t least_ms, uint64_t most_ms)
{
    run_until(sim.now_ns + sim_between(least_ms, most_ms) * SIM_MS);
}

static void hold_down(struct member *m)
{
    member_crash(m, sim_chance(500));
    m->restarts_at = 0;
}

static void start_emptied(struct member *m)
{
    sim_say("%u starts with empty volumes", m->slot);
    hold_down(m);
    volume_empty(m->slot, VOLUME_BOTH);
    m->harmed = true;
    member_start(m);
}

static int64_t revision_of(const struct member *m)
{
    return mvcc_revision(m->life->node->domain.mvcc);
}

/* The survivor may have missed the last writes. */
static void isolate_survivor(struct disaster *d)
{
    unsigned slot = d->survivor->slot;

    if (d->remedy == REMEDY_RESTORE)
        d->kept = command_save_snapshot(d->survivor->life);
    for (unsigned i = 0; i < d->size && sim_chance(900); i++) {
        net_cut(slot, i, true);
        net_cut(i, slot, true);
    }
    pass(0, 3000);
    /* The last entries are then only in the page cache. */
    if (sim_chance(500)) {
        for (unsigned i = 0; i < d->size; i++)
            disk_faults(i)->stall_until = sim.now_ns + 500 * SIM_MS;
        pass(400, 400);
    }
}

static void stop_all(struct disaster *d)
{
    if (d->remedy != REMEDY_RESTORE)
        d->kept = revision_of(d->survivor);
    for (unsigned i = 0; i < d->size; i++) {
        if (d->reached < revision_of(member_at(i)))
            d->reached = revision_of(member_at(i));
        hold_down(member_at(i));
        member_at(i)->was_harmed = true;
    }
    net_heal();
}

/* ---- recover and --force-new-cluster ------------------------------------ */

static void instruct_survivor(struct disaster *d)
{
    struct recovered recovered;

    if (d->remedy == REMEDY_FORCE) {
        d->survivor->forces = true;
        return;
    }
    recovered = command_recover((unsigned)sim_below(1U << d->size) |
                                1U << d->survivor->slot);
    d->survivor = recovered.chosen;
    if (sim_chance(600))
        disk_crash(d->survivor->slot);
    if (recovered.loses_nothing)
        d->kept = d->reached;
}

static void start_old_members(const struct disaster *d)
{
    for (unsigned i = 0; i < d->size; i++)
        if (member_at(i) != d->survivor && member_at(i)->life == NULL &&
            sim_chance(700))
            member_restart_after(member_at(i), sim_between(1, 300) * SIM_MS);
}

/* Each step of the startup must resume after a crash. */
static void start_survivor(struct disaster *d)
{
    member_start(d->survivor);
    while (sim_chance(400)) {
        pass(0, sim_chance(500) ? 40 : 1000);
        hold_down(d->survivor);
        member_start(d->survivor);
    }
}

static const char *survivor_is_not_serving(const struct disaster *d)
{
    const struct life *life = member_life(d->survivor->slot);

    return life != NULL && node_has_caught_up(life->node) &&
                   life->node->engine.leader != RAFT_NONE
               ? NULL
               : "the survivor does not serve";
}

static void rebuild_from_survivor(struct disaster *d)
{
    unsigned acknowledged = ledger_acknowledged();
    uint64_t end_ns;

    instruct_survivor(d);
    if (sim_chance(300)) {
        start_old_members(d);
        pass(0, 4000);
        d->must_cancel = ledger_acknowledged() > acknowledged;
    }
    start_survivor(d);
    end_ns = sim.now_ns + 40 * SIM_S;
    while (survivor_is_not_serving(d) != NULL) {
        SIM_RULE(sim.now_ns < end_ns, "%s", survivor_is_not_serving(d));
        pass(100, 100);
    }
    start_old_members(d);
    pass(0, 3000);
    if (member_life(d->survivor->slot) != NULL &&
        d->survivor->life->node->members.identity.history == d->old_history) {
        for (unsigned i = 0; i < d->size; i++)
            member_restart_after(member_at(i), SIM_MS);
        return;
    }
    for (unsigned i = 0; i < d->size; i++)
        if (member_at(i) != d->survivor)
            start_emptied(member_at(i));
}

/* ---- restore ------------------------------------------------------------ */

static void restore_all(const struct disaster *d)
{
    for (unsigned i = 0; i < d->size; i++) {
        struct member *m = member_at(i);

        volume_empty(i, VOLUME_DATA);
        SIM_RULE(!member_settings.wal_volume || sim_chance(700) ||
                     !command_restore(m),
                 "%u is restored beside its old WAL", i);
        volume_empty(i, VOLUME_BOTH);
        SIM_RULE(command_restore(m), "%u cannot be restored", i);
        member_start(m);
    }
}

/* ---- afterwards --------------------------------------------------------- */

/* The survivor's settings still have the flag, or the old token. */
static void lose_survivor_too(const struct disaster *d)
{
    start_emptied(d->survivor);
    run_await(run_unconverged);
    hold_down(d->survivor);
    member_start(d->survivor);
    d->survivor->life->starts_alone = sim_chance(700);
    pass(1000, 3000);
}

static void verify(const struct disaster *d)
{
    struct life *leader = member_leader();
    int64_t lost = ledger_verify(leader, d->old_history, d->kept);

    SIM_RULE(!d->must_cancel ||
                 leader->node->members.identity.history == d->old_history,
             "the survivor has started a new history beside a serving quorum");
    /* Old members that returned may have gone further than the plan could know. */
    SIM_RULE(d->remedy != REMEDY_RECOVER || lost == 0 || lost > d->reached ||
                 mvcc_compacted(leader->node->domain.mvcc) > lost,
             "revision %" PRId64 " was lost, and a watcher can resume after it",
             lost);
}

/* A conflict in the backup location gives the cluster a new history id. */
static bool all_have_history(const struct disaster *d)
{
    for (unsigned i = 0; i < d->size; i++)
        if (member_at(i)->life->node->members.identity.history !=
            d->old_history)
            return false;
    return true;
}

void disaster_run(void)
{
    struct disaster d = {
        .remedy = (enum remedy)sim_below(REMEDIES),
        .size = member_settings.first_members,
        .survivor =
            member_at((unsigned)sim_below(member_settings.first_members)),
        .old_history = member_leader()->node->members.identity.history,
    };

    sim_say("the quorum is lost; remedy %d with %u", d.remedy,
            d.survivor->slot);
    rules_end();
    ledger_start();
    pass(500, 1000);
    isolate_survivor(&d);
    if (!all_have_history(&d))
        return;
    stop_all(&d);
    member_settings.auto_rejoin = true;
    if (d.remedy == REMEDY_RESTORE)
        restore_all(&d);
    else
        rebuild_from_survivor(&d);
    run_await(run_unconverged);
    pass(500, 1000);
    lose_survivor_too(&d);
    ledger_stop();
    pass(1000, 1000);
    run_await(run_unconverged);
    verify(&d);
}
