/* Implements disaster.h. */
#include "disaster.h"

#include "backup/backup.h"
#include "checks/exits.h"
#include "checks/ledger.h"
#include "checks/rules.h"
#include "chorad/data_dir.h"
#include "harm.h"
#include "node/internal.h"
#include "part.h"
#include "plants/plant.h"
#include "run.h"
#include "system/commands.h"
#include "system/disk.h"
#include "system/existing.h"
#include "system/member.h"
#include "system/net.h"
#include "volume.h"

enum remedy {
    REMEDY_RECOVER,
    REMEDY_FORCE,
    REMEDY_SNAPSHOT,
    REMEDY_BACKUP,
    REMEDY_JOINERS, /* a snapshot on a minority, which the others join */
};

struct disaster {
    enum remedy remedy;
    unsigned size;
    struct member *survivor;
    uint64_t old_history;
    int64_t
        kept; /* the old history's writes up to this revision must survive */
    int64_t reached;          /* the old history's revision when it stopped */
    struct keyspace old_keys; /* of lasting_keys, before the quorum was lost */
    /* The old members were serving when the survivor started, and still run. */
    bool must_yield;
    bool plan_was_deleted;
    bool old_members_returned;
    bool old_members_were_stopped;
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
    m->harmed = m->was_harmed = true;
    member_start(m);
}

static int64_t revision_of(const struct member *m)
{
    return mvcc_revision(m->life->node->domain.mvcc);
}

/* A lower bound: each entry that was applied before its sync adds at most one revision. */
static int64_t synced_revision_of(const struct member *m)
{
    const struct engine *engine = m->life->node->engine;
    uint64_t synced = raft_synced_index(engine_raft(engine));

    return revision_of(m) - (engine_applied(engine) > synced
                                 ? (int64_t)(engine_applied(engine) - synced)
                                 : 0);
}

/* Selects the keys that neither the ledger nor an expiring lease changes. */
static void read_lasting_keys(void *arg)
{
    struct keyspace all = state_read(sim.life->node->domain.mvcc, 0);
    struct keyspace *keys = arg;

    *keys = (struct keyspace){.kvs = all.kvs};
    for (size_t i = 0; i < all.n; i++)
        if (all.kvs[i]->lease == 0 &&
            !ledger_has_key(
                bytes_of(all.kvs[i]->key.data, all.kvs[i]->key.len)))
            keys->kvs[keys->n++] = all.kvs[i];
}

static struct keyspace lasting_keys(void)
{
    struct keyspace keys;

    SIM_RULE(run_task(member_leader(), read_lasting_keys, &keys),
             "the leader exits without a fault");
    return keys;
}

/* The survivor may have missed the last writes. */
static void isolate_survivor(struct disaster *d)
{
    unsigned slot = d->survivor->slot;

    if (d->remedy == REMEDY_SNAPSHOT || d->remedy == REMEDY_JOINERS)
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
    if (d->remedy == REMEDY_RECOVER || d->remedy == REMEDY_FORCE)
        d->kept = synced_revision_of(d->survivor);
    for (unsigned i = 0; i < d->size; i++) {
        if (d->reached < revision_of(member_at(i)))
            d->reached = revision_of(member_at(i));
        hold_down(member_at(i));
        member_at(i)->was_harmed = true;
    }
    net_heal();
    member_settings.auto_rejoin = true;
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
                   engine_has_leader(life->node->engine)
               ? NULL
               : "the survivor does not serve";
}

/* The survivor exits instead of recovering beside a quorum of the old members. The
 * operator then gives up the plan, or stops them. */
static void resolve_refused_plan(struct disaster *d)
{
    struct data_path plan =
        data_path(volume_data_dir(d->survivor->slot), DATA_RECOVERY_PENDING);

    if (d->survivor->life != NULL || disk_find(plan.text) == NULL)
        return;
    SIM_RULE(d->old_members_returned,
             "the survivor refuses its plan although no old member runs");
    if (!d->old_members_were_stopped && sim_chance(500)) {
        sim_say("the operator deletes the plan");
        disk_remove_tree(plan.text);
        d->plan_was_deleted = true;
        return;
    }
    sim_say("the operator stops the old members");
    d->must_yield = false;
    d->old_members_were_stopped = true;
    for (unsigned i = 0; i < d->size; i++)
        if (member_at(i) != d->survivor)
            hold_down(member_at(i));
}

/* An interrupted recovery may already have saved its new history id. Without the plan, the
 * survivor then keeps its data and asks the operator to move it away. */
static void resolve_other_history(const struct disaster *d)
{
    if (!d->plan_was_deleted || !exits_recovery_has_history() ||
        !exits_blame_history(d->survivor))
        return;
    exits_forget_recovery();
    harm_note_dead_end(d->survivor, DEAD_END_CANCELED_RECOVERY);
    start_emptied(d->survivor);
}

static void rebuild_from_survivor(struct disaster *d)
{
    unsigned acknowledged = ledger_acknowledged();
    uint64_t end_ns;

    instruct_survivor(d);
    d->old_members_returned = plant_chance(FOCUS_OLD_QUORUM, 300);
    if (d->old_members_returned) {
        start_old_members(d);
        pass(0, 4000);
        d->must_yield = ledger_acknowledged() > acknowledged;
    }
    start_survivor(d);
    end_ns = sim.now_ns + 40 * SIM_S;
    while (survivor_is_not_serving(d) != NULL) {
        SIM_RULE(sim.now_ns < end_ns, "%s", survivor_is_not_serving(d));
        pass(100, 100);
        resolve_refused_plan(d);
        resolve_other_history(d);
    }
    SIM_RULE(
        d->remedy != REMEDY_RECOVER || d->plan_was_deleted ||
            standing_identity(d->survivor->life->node->standing)->history !=
                d->old_history,
        "the survivor serves without carrying out its recovery");
    start_old_members(d);
    pass(0, 3000);
    if (member_life(d->survivor->slot) != NULL &&
        standing_identity(d->survivor->life->node->standing)->history ==
            d->old_history) {
        for (unsigned i = 0; i < d->size; i++)
            member_restart_after(member_at(i), SIM_MS);
        return;
    }
    for (unsigned i = 0; i < d->size; i++)
        if (member_at(i) != d->survivor)
            start_emptied(member_at(i));
}

/* ---- restore ------------------------------------------------------------ */

static void expect_refusal(struct member *m)
{
    uint64_t end_ns = sim.now_ns + 5 * SIM_S;
    const struct life *life;

    member_start(m);
    for (life = m->life; !life->dead; pass(10, 10))
        SIM_RULE(!life->up && !life->repairing && sim.now_ns < end_ns,
                 "%u does not refuse its old WAL after a restore", m->slot);
    SIM_RULE(m->life == NULL, "%u restarts on its old WAL after a restore",
             m->slot);
    hold_down(m);
}

/* The command can refuse the old WAL only if it is given --wal-dir. */
static void restore_beside_old_wal(struct member *m,
                                   struct restored_point *point)
{
    sim_say("%u keeps its old WAL volume", m->slot);
    volume_empty(m->slot, VOLUME_DATA);
    if (sim_chance(500)) {
        SIM_RULE(!command_restore(m, point, true),
                 "%u is restored beside its old WAL", m->slot);
        return;
    }
    SIM_RULE(command_restore(m, point, false), "%u cannot be restored",
             m->slot);
    expect_refusal(m);
}

static void restore_all(const struct disaster *d, struct restored_point *point)
{
    for (unsigned i = 0; i < d->size; i++) {
        struct member *m = member_at(i);

        if (member_settings.wal_volume && sim_chance(400))
            restore_beside_old_wal(m, point);
        volume_empty(i, VOLUME_BOTH);
        SIM_RULE(command_restore(m, point, true), "%u cannot be restored", i);
        member_start(m);
    }
}

/* The members start in any order. A joiner that finds no peer exits or waits. */
static void restore_minority(const struct disaster *d)
{
    unsigned restored = (unsigned)sim_between(1, d->size / 2);
    uint64_t spread_ns = sim_chance(500) ? SIM_S / 5 : 6 * SIM_S;

    member_settings.auto_rejoin = sim_chance(500);
    /* `chorad cluster start` has no --initial-cluster-state. */
    member_settings.resizable = false;
    for (unsigned i = 0; i < d->size; i++) {
        struct member *m = member_at((d->survivor->slot + i) % d->size);

        volume_empty(m->slot, VOLUME_BOTH);
        if (i < restored)
            SIM_RULE(command_restore(m, NULL, true), "%u cannot be restored",
                     m->slot);
        else
            existing_set(m->slot);
    }
    for (unsigned i = 0; i < d->size; i++)
        member_restart_after(member_at(i), sim_below(spread_ns));
    run_until(sim.now_ns + spread_ns);
}

/* ---- restore from the continuous backup --------------------------------- */

static struct restored_point backup_point;
/* A mask of the members that have yet to start on the restored data. */
static unsigned unchecked_slots;

/* Runs before the member applies an entry of the new cluster. */
static void check_restored_member(struct life *life)
{
    const struct restored_point *point = &backup_point;
    struct mvcc *mvcc = life->node->domain.mvcc;

    if ((unchecked_slots >> life->slot & 1) == 0)
        return;
    unchecked_slots &= ~(1U << life->slot);
    SIM_RULE(mvcc_revision(mvcc) == (int64_t)point->new_revision &&
                 mvcc_compacted(mvcc) == (int64_t)point->new_revision,
             "%u does not start at the compacted revision %" PRIu64, life->slot,
             point->new_revision);
    state_compare(state_read(mvcc, 0), state_recorded(point->revision),
                  point->revision);
}

SIM_PART(disaster_part) = {.opened = check_restored_member};

/* The rules apply until the members stop, so every restorable revision is recorded. */
static void rebuild_from_backup(struct disaster *d)
{
    uint64_t promised;

    pass(0, 3000);
    promised = backup_promised_index();
    rules_end();
    stop_all(d);
    share_lose_power();
    backup_keep_settings();
    unchecked_slots = (1U << d->size) - 1;
    if (exits_first_histories_differ())
        backup_point.history_if_asked = d->old_history;
    restore_all(d, &backup_point);
    SIM_RULE(backup_point.index >= promised,
             "the backup was ok up to index %" PRIu64
             ", but a restore ends at %" PRIu64,
             promised, backup_point.index);
    SIM_RULE((int64_t)backup_point.new_revision > d->reached,
             "the restored cluster reuses revision %" PRId64, d->reached);
    d->kept = (int64_t)backup_point.revision;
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

    SIM_RULE(!d->must_yield ||
                 standing_identity(leader->node->standing)->history ==
                     d->old_history,
             "the survivor has started a new history beside a serving quorum");
    /* Old members that returned may have gone further than the plan could know. */
    SIM_RULE(d->remedy != REMEDY_RECOVER || lost == 0 || lost > d->reached ||
                 mvcc_compacted(leader->node->domain.mvcc) > lost,
             "revision %" PRId64 " was lost, and a watcher can resume after it",
             lost);
    /* check_restored_member compares the keys of a backup, which may be older. */
    if (d->remedy != REMEDY_BACKUP)
        state_compare(lasting_keys(), d->old_keys, (uint64_t)d->kept);
    run_compare_members();
}

/* A conflict in the backup location gives the cluster a new history id. */
static bool all_have_history(const struct disaster *d)
{
    for (unsigned i = 0; i < d->size; i++)
        if (standing_identity(member_at(i)->life->node->standing)->history !=
            d->old_history)
            return false;
    return true;
}

static enum remedy choose_remedy(void)
{
    if (plant_needs(FOCUS_RECOVER))
        return REMEDY_RECOVER;
    if (plant_needs(FOCUS_FORCE))
        return REMEDY_FORCE;
    if (plant_needs(FOCUS_RESTORE))
        return REMEDY_SNAPSHOT;
    return backup_is_restorable() && sim_chance(500)
               ? REMEDY_BACKUP
               : (enum remedy)sim_below(REMEDY_BACKUP);
}

/* Returns false if the history has changed before the quorum was lost. */
static bool rebuild_from_member(struct disaster *d)
{
    isolate_survivor(d);
    if (!all_have_history(d))
        return false;
    stop_all(d);
    if (d->remedy == REMEDY_SNAPSHOT)
        restore_all(d, NULL);
    else if (d->remedy == REMEDY_JOINERS)
        restore_minority(d);
    else
        rebuild_from_survivor(d);
    return true;
}

static void run_with_remedy(enum remedy remedy)
{
    struct disaster d = {
        .remedy = remedy,
        .size = member_settings.first_members,
        .survivor =
            member_at((unsigned)sim_below(member_settings.first_members)),
    };

    run_await(run_unconverged);
    d.old_history = standing_identity(member_leader()->node->standing)->history;
    d.old_keys = lasting_keys();
    sim_say("the quorum is lost; remedy %d with %u", d.remedy,
            d.survivor->slot);
    if (d.remedy != REMEDY_BACKUP)
        rules_end();
    ledger_start();
    pass(500, 1000);
    if (d.remedy == REMEDY_BACKUP)
        rebuild_from_backup(&d);
    else if (!rebuild_from_member(&d))
        return;
    run_await(run_unconverged);
    ledger_await_write();
    pass(300, 800);
    if (member_settings.auto_rejoin)
        lose_survivor_too(&d);
    ledger_stop();
    pass(1000, 1000);
    run_await(run_unconverged);
    verify(&d);
    if (d.remedy == REMEDY_BACKUP)
        backup_verify_new_history(d.old_history);
}

void disaster_run(void)
{
    run_with_remedy(choose_remedy());
}

void disaster_run_with_joiners(void)
{
    run_with_remedy(REMEDY_JOINERS);
}
