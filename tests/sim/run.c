/* One run: settings by chance, 15 seconds of faults, then peace, in which the
 * cluster has to find itself again, and the verdict. */
#include "run.h"
#include "checks/client.h"
#include "checks/rules.h"
#include "checks/sizes.h"
#include "checks/watcher.h"
#include "chorad/base/check.h"
#include "faults/disaster.h"
#include "faults/harm.h"
#include "faults/nemesis.h"
#include "faults/refound.h"
#include "faults/rejoin.h"
#include "faults/shrink.h"
#include "node/internal.h"
#include "part.h"
#include "plants/plant.h"
#include "system/disk.h"
#include "system/member.h"
#include "system/net.h"
#include <stdio.h>
#include <stdlib.h>

#define FAULTS_NS (15 * SIM_S)
#define FEW_FAULTS_NS (2 * SIM_S)
/* Within that the cluster must have found itself again. */
#define CALM_NS (11 * SIM_S)
#define SETTLE_NS (40 * SIM_S)

struct part *parts;

void part_add(struct part *part)
{
    struct part **end = &parts;

    while (*end != NULL)
        end = &(*end)->next;
    *end = part;
}

static uint64_t sometimes_seconds(uint64_t least, uint64_t most)
{
    return sim_chance(500) ? sim_between(least * SIM_S, most * SIM_S) : 0;
}

static void choose_background_jobs(void)
{
    struct member_settings *s = &member_settings;

    s->flush_interval_ns = sim_chance(600) ? 0 : SIM_S;
    s->scrub_ns =
        nemesis_settings.harm > 0 ? 2 * SIM_S : sometimes_seconds(2, 9);
    s->checkpoint_ns = sometimes_seconds(1, 5);
    s->corrupt_check_ns = sometimes_seconds(2, 6);
    s->compact_check_ns = sometimes_seconds(1, 4);
    s->initial_check = sim_chance(300);
    s->checks_pages_later = sim_chance(300);
    s->auto_defrag = sim_chance(500);
    sim.preempt = sim_chance(500) ? 0 : (unsigned)sim_below(100);
}

static void choose_clocks(void)
{
    if (sim_chance(300))
        return;
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        *machine_clock(i) = (struct machine_clock){
            .slow = (unsigned)sim_below(30),
            .mono_offset_ns = sim_below(100000 * SIM_S),
            .wall_offset_ns =
                (int64_t)sim_below(4 * SIM_S) - (int64_t)(2 * SIM_S),
        };
}

static void choose_extremes(void)
{
    /* Leaders that are cut off, and nothing else in their way. */
    if (plant_chance(FOCUS_ELECTIONS, 150)) {
        nemesis_settings.crash = nemesis_settings.pause = 1;
        nemesis_settings.cut = sim_chance(500) ? 60 : 0;
        nemesis_settings.reset = 60 - nemesis_settings.cut;
        nemesis_settings.every_ns = 3 * SIM_S;
        client_settings.faithful = 950;
        client_settings.think_ns = 100 * SIM_MS;
    }
    if (harm_choose()) {
        nemesis_settings.harm = (unsigned)sim_between(10, 60);
        nemesis_settings.moment = plant_chance(FOCUS_FLIP_STORE, 400) ? 200 : 0;
        member_settings.auto_rejoin = plant_chance(FOCUS_REJOIN, 700);
        member_settings.resizable =
            member_settings.auto_rejoin && sim_chance(350);
        if (member_settings.resizable && sim_chance(600))
            nemesis_settings.change = 60;
        /* harm.c has to know the membership, which only resize.c keeps track of. That
         * identifies members by their URLs, which swaps and clones confuse. */
        if (member_settings.auto_rejoin
                ? harm_is_chosen(HARM_SWAP) || harm_is_chosen(HARM_CLONE)
                : !harm_is_repairable())
            nemesis_settings.change = 0;
    }
    /* A leader resends what a member has forgotten as fast as that member rejects it.
     * Duplicates, which TCP does not have, would multiply that exchange. */
    if (harm_is_chosen(HARM_CUT_WAL) || harm_is_chosen(HARM_ROLL_BACK) ||
        harm_is_chosen(HARM_CLONE) || harm_is_chosen(HARM_DROP_CACHE))
        net_faults.duplicate = 0;
    /* A source is stale only if the WAL is released often. */
    if (harm_is_chosen(HARM_FLIP_STORE) && sim_chance(600))
        member_settings.snapshot_count = 10;
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        *disk_faults(i) = (struct disk_faults){
            .sync_ns = sim_chance(700) ? 2 * SIM_MS : 50 * SIM_MS,
            .direct = sim_chance(500),
        };
}

static void follow_plant(void)
{
    struct nemesis_settings *n = &nemesis_settings;

    if (plant_has_focus() && n->harm > 0)
        n->harm = 100;
    if (plant_needs(FOCUS_HANDOVERS | FOCUS_BAD_DISKS | FOCUS_COMPACTIONS))
        *n = (struct nemesis_settings){
            .every_ns = sim_between(SIM_S / 10, SIM_S / 2),
            .crash = 20,
            .disk = plant_needs(FOCUS_BAD_DISKS) ? 60 : 0,
            .compact = plant_needs(FOCUS_COMPACTIONS) ? 200 : 0,
            .transfer = plant_needs(FOCUS_HANDOVERS) ? 60 : 0,
        };
    /* A new leader would take a base anyway. */
    if (plant_needs(FOCUS_BACKUP_GAPS))
        n->every_ns = 4 * FAULTS_NS;
    if (plant_needs(FOCUS_LEASES)) {
        client_settings.clients = client_settings.lessees = 4;
        client_settings.leasing = 1000;
        member_settings.leases_look_overdue = true;
    }
    if (plant_needs(FOCUS_IDLE))
        client_settings.think_ns = 4 * SIM_S;
    if (plant_needs(FOCUS_ELECTIONS))
        member_settings.pre_vote = true;
}

/* Each run has a character of its own: what never happens in one of them
 * happens often in another. */
static void choose_settings(void)
{
    static const uint64_t snapshot_counts[] = {20, 60, 200, 100000};

    member_settings = (struct member_settings){
        .first_members = sim_chance(600) ? 3 : 5,
        .snapshot_count = snapshot_counts[sim_below(4)],
        .catchup_entries = sim_chance(500) ? 5 : 50,
        .segment_bytes = sim_chance(500) ? 16384 : 131072,
        .message_bytes = sim_chance(600) ? 1 << 20 : sim_below(300),
        .messages = sim_chance(700) ? 512 : (size_t)sim_between(1, 4),
        .pre_vote = sim_chance(700),
        .lease_checkpoint = sim_chance(200),
        .older_slots = sim_chance(300) ? 1 : 0,
        .has_priorities = sim_chance(150),
        .leases_look_overdue = sim_chance(600),
        .strict_reconfig = sim_chance(500),
        .wal_volume = plant_chance(FOCUS_WAL_VOLUME, 400),
    };
    net_faults = (struct net_faults){
        .lose = sim_chance(500) ? 0 : (unsigned)sim_below(60),
        .duplicate = sim_chance(500) ? 0 : (unsigned)sim_below(60),
        .delay_ns = sim_chance(700) ? SIM_MS : 20 * SIM_MS,
        .reorder = sim_chance(400),
    };
    client_settings = (struct client_settings){
        .clients = (unsigned)sim_between(3, 8),
        .keys = (unsigned)sim_between(2, 6),
        .lessees = (unsigned)sim_between(1, 4),
        .leasing = sim_chance(400) ? 900 : 300,
        .faithful = sim_chance(500) ? 950 : 0,
        .think_ns = sim_chance(500) ? 100 * SIM_MS : 400 * SIM_MS,
    };
    nemesis_settings = (struct nemesis_settings){
        .every_ns = sim_chance(250) ? sim_between(SIM_S / 10, SIM_S / 4)
                                    : sim_between(SIM_S / 4, 2 * SIM_S),
        .crash = (unsigned)sim_below(20),
        .stop = (unsigned)sim_below(8),
        .pause = (unsigned)sim_below(10),
        .cut = (unsigned)sim_below(20),
        .reset = (unsigned)sim_below(20),
        .disk = (unsigned)sim_below(10),
        .change = sim_chance(700) ? (unsigned)sim_below(25) : 0,
        .compact = (unsigned)sim_below(6),
        .transfer = (unsigned)sim_below(8),
        .moment = sim_chance(300) ? 200 : 0,
    };
    choose_extremes();
    follow_plant();
    choose_background_jobs();
    choose_clocks();
    PARTS_CALL(choose);
}

static void make_roots(void)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        char path[16];
        snprintf(path, sizeof(path), "/sim/%u", i);
        disk_sync(disk_make(path, true));
    }
}

void run_until(uint64_t time_ns)
{
    while (sim.now_ns < time_ns && sim_step())
        rules_step(sim.last_life);
}

struct awaited {
    void (*call)(void *arg);
    void *arg;
    bool done;
};

static void *run_awaited(void *arg)
{
    struct awaited *awaited = arg;

    awaited->call(awaited->arg);
    awaited->done = true;
    return NULL;
}

bool run_task(struct life *life, void (*call)(void *arg), void *arg)
{
    struct awaited awaited = {call, arg, false};
    uint64_t end_ns = sim.now_ns + SETTLE_NS;

    task_start(life, run_awaited, &awaited);
    while (!awaited.done && !life->dead && sim_step()) {
        rules_step(sim.last_life);
        SIM_RULE(sim.now_ns < end_ns, "a thread of %u hangs", life->slot);
    }
    return awaited.done;
}

struct life *run_new_process(unsigned slot)
{
    struct life *life = mem_zalloc(sizeof(*life));

    life->slot = slot;
    return life;
}

/* ---- the end ------------------------------------------------------------ */

static bool takes_part(const struct member *m)
{
    return m->life != NULL && m->life->up && !m->life->stopping && !m->removed;
}

/* Without --auto-rejoin, only a damaged store is cured without an operator. */
static bool must_converge(const struct member *m, const struct life *leader)
{
    if (m->removed || m->id == 0 ||
        (m->needs_operator && !member_settings.auto_rejoin))
        return false;
    /* The outcome of its addition or removal may be unknown. */
    return member_settings.auto_rejoin ||
           cluster_find(leader->node->domain.cluster, m->id) != NULL;
}

const char *run_unconverged(void)
{
    static char text[80];
    struct life *leader = member_leader();

    if (leader == NULL ||
        engine_applied_term(leader->node->engine) !=
            engine_term(leader->node->engine) ||
        (!rules_have_ended() &&
         engine_applied(leader->node->engine) < rules_committed()))
        return "there is no leader that has caught up";
    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        const struct member *m = member_at(i);

        if (!must_converge(m, leader) ||
            (takes_part(m) && node_refusal(m->life->node) == NULL &&
             !damage_is_found(&m->life->node->damage) &&
             !standing_identity(m->life->node->standing)->wal_unchecked &&
             engine_applied(m->life->node->engine) ==
                 engine_applied(leader->node->engine)))
            continue;
        (void)snprintf(text, sizeof(text), "%u has not caught up", i);
        return text;
    }
    return sim_rejoin_settled(leader) ? NULL : "a rejoin has not finished";
}

static const char *unsettled(void)
{
    const char *what = run_unconverged();

    for (const struct part *p = parts; p != NULL && what == NULL; p = p->next)
        if (p->unsettled != NULL)
            what = p->unsettled();
    return what;
}

/* After a failed repair, a member waits a minute before the next one. */
static uint64_t repair_pause_ns(void)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (takes_part(member_at(i)) &&
            member_at(i)->life->node->config.repair_failed)
            return 60 * SIM_S;
    return 0;
}

static size_t count_voters(void)
{
    const struct life *leader = member_leader();

    return leader != NULL ? engine_voter_count(leader->node->engine) : 0;
}

void run_await(const char *(*missing)(void))
{
    uint64_t end = sim.now_ns + SETTLE_NS + repair_pause_ns();
    size_t voters = count_voters();
    const char *what;

    while ((what = missing()) != NULL) {
        /* Members rejoin one at a time, so each promotion renews the limit. */
        if (count_voters() > voters) {
            voters = count_voters();
            if (end < sim.now_ns + SETTLE_NS)
                end = sim.now_ns + SETTLE_NS;
        }
        SIM_RULE(sim.now_ns < end, "long after the last fault, %s", what);
        run_until(sim.now_ns + SIM_S / 10);
    }
}

static const char *leaderless(void)
{
    return member_leader() == NULL ? "there is no leader" : NULL;
}

static void settle(void)
{
    run_await(leaderless);
    run_until(sim.now_ns + CALM_NS);
    /* Members that were still stopping can end the first leader's term. Without
     * pre-votes, stale candidates can then delay the next election for long. */
    if (leaderless() != NULL) {
        run_await(leaderless);
        run_until(sim.now_ns + CALM_NS);
    }
    client_quiet();
    PARTS_CALL(quiet);
    run_until(sim.now_ns + SIM_S);
    run_await(unsettled);
}

struct hashing {
    struct life *life;
    int64_t rev;
    struct mvcc_hash hash;
    struct mvcc_hash stored[10]; /* by compactions */
    size_t n_stored;
    int err;
};

static void hash(void *arg)
{
    struct hashing *h = arg;

    h->err = mvcc_hash_kv(h->life->node->domain.mvcc, h->rev, &h->hash);
    h->n_stored = mvcc_hashes(h->life->node->domain.mvcc, h->stored, 10);
    if (h->err < 0)
        return;
    watcher_look_back(h->life);
    sizes_check_store(h->life);
}

static struct hashing hash_of(struct life *life, int64_t rev)
{
    struct hashing h = {.life = life, .rev = rev};

    SIM_RULE(run_task(life, hash, &h) && h.err == 0, "%u: no hash: %s",
             life->slot, err_text(h.err));
    return h;
}

/* A member that has restarted reads the records whose CRCs the others have combined. */
static void compare_stored_hashes(const struct hashing *a,
                                  const struct hashing *b)
{
    for (size_t i = 0; i < a->n_stored; i++)
        for (size_t k = 0; k < b->n_stored; k++)
            SIM_RULE(a->stored[i].hash_rev != b->stored[k].hash_rev ||
                         a->stored[i].compact_rev != b->stored[k].compact_rev ||
                         a->stored[i].hash == b->stored[k].hash,
                     "%u and %u have different hashes for the compaction at "
                     "%" PRId64,
                     a->life->slot, b->life->slot, a->stored[i].hash_rev);
}

/* A new leader in between may have changed what compaction each has seen. */
void run_compare_members(void)
{
    struct life *leader = member_leader();
    int64_t rev = mvcc_revision(leader->node->domain.mvcc);
    struct hashing at_leader = hash_of(leader, rev);
    struct mvcc_hash want = at_leader.hash;

    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        const struct member *m = member_at(i);
        if (!takes_part(m) || !must_converge(m, leader) ||
            engine_applied(m->life->node->engine) <
                engine_applied(leader->node->engine))
            continue;
        struct hashing at_member = hash_of(m->life, rev);
        struct mvcc_hash got = at_member.hash;
        compare_stored_hashes(&at_leader, &at_member);
        SIM_RULE(got.hash == want.hash && got.compact_rev == want.compact_rev,
                 "%u has another hash at revision %" PRId64
                 " (compacted %" PRId64 ") than %u (compacted %" PRId64 ")",
                 i, rev, got.compact_rev, leader->slot, want.compact_rev);
    }
}

static void judge(void)
{
    struct history h = client_history();
    const char *fault;

    h.events = rules_events(&h.event_count);
    fault = history_judge(&h);
    SIM_RULE(fault == NULL, "%s", fault);
    SIM_RULE(client_answers() > 0, "nobody was answered");
}

static void run_last_phase(void)
{
    if (plant_part_chance(FOCUS_REFOUND | FOCUS_DISASTER, 500)) {
        if (plant_part_chance(FOCUS_REFOUND, 400))
            refound_run();
        else
            disaster_run();
    } else if (plant_needs(FOCUS_SHRINK)) {
        shrink_run();
    } else if (!plant_has_focus() && sim_chance(300)) {
        if (sim_chance(500))
            shrink_run();
        else
            disaster_run_with_joiners();
    }
}

static void run_steps(void)
{
    choose_settings();
    sim_say("%u members", member_settings.first_members);
    make_roots();
    member_start_cluster();
    client_start();
    nemesis_start();
    PARTS_CALL(start);
    run_until(sim.now_ns +
              (plant_needs(FOCUS_PHASES) ? FEW_FAULTS_NS : FAULTS_NS));
    sim_say("no more faults");
    nemesis_end();
    PARTS_CALL(end_faults);
    settle();
    run_compare_members();
    judge();
    PARTS_CALL(verify);
    if (member_all_are_sound())
        run_last_phase();
}

struct run_result run(uint64_t seed, bool verbose)
{
    sim_init(seed, verbose);
    if (setjmp(sim.end) == 0)
        run_steps();
    return (struct run_result){
        .excuse = sim.excuse,
        .dead_ends = harm_dead_ends(),
        .trace = sim.trace,
        .steps = sim.steps,
        .answers = client_answers(),
        .elections = rules_elections(),
        .entries = rules_committed(),
        .revision = rules_revision(),
    };
}
