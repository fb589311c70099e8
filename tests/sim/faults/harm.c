/* Implements harm.h. */
#include "harm.h"

#include "checks/exits.h"
#include "checks/promises.h"
#include "checks/rules.h"
#include "clone.h"
#include "nemesis.h"
#include "node/internal.h"
#include "part.h"
#include "plants/plant.h"
#include "run.h"
#include "system/disk.h"
#include "system/member.h"
#include "system/net.h"
#include "volume.h"

#include <stdlib.h>

static unsigned chosen; /* one bit for each kind */
static bool over;
/* Volumes that are not mounted, as a mask of enum volume. */
static unsigned unmounted[SIM_SLOTS];
static bool published
    [SIM_SLOTS]; /* the cluster has seen it run, and it knows its peers */
static bool has_copy[SIM_SLOTS];
static struct member *swapped[2];
static unsigned dead_ends; /* one bit for each kind */

bool harm_is_chosen(enum harm_kind kind)
{
    return chosen >> kind & 1;
}

bool harm_is_repairable(void)
{
    return chosen == 1U << HARM_FLIP_STORE;
}

static unsigned kinds_for_plant(void)
{
    static const unsigned focuses[HARM_KINDS] = {
        [HARM_FLIP_STORE] = FOCUS_FLIP_STORE,
        [HARM_ZERO_WAL] = FOCUS_ZERO_WAL,
        [HARM_DROP_CACHE] = FOCUS_DROP_CACHE,
        [HARM_EMPTY] = FOCUS_EMPTY,
        [HARM_ROLL_BACK] = FOCUS_ROLL_BACK,
        [HARM_CLONE] = FOCUS_CLONE,
        [HARM_SWAP] = FOCUS_SWAP,
    };
    unsigned kinds = 0;

    for (unsigned i = 0; i < HARM_KINDS; i++)
        kinds |= (unsigned)plant_needs(focuses[i]) << i;
    return kinds;
}

bool harm_choose(void)
{
    chosen = kinds_for_plant();
    if (plant_has_focus())
        return chosen != 0;
    for (uint64_t n = sim_chance(600) ? sim_between(1, 4) : 0; n > 0; n--)
        chosen |= 1U << sim_below(HARM_KINDS);
    if (sim_chance(100))
        chosen = 1U << HARM_FLIP_STORE;
    /* Swapped volumes do harm only together with a loss. */
    if (harm_is_chosen(HARM_SWAP))
        chosen |= 1U << HARM_EMPTY;
    return chosen != 0;
}

/* ---- how much the cluster can bear -------------------------------------- */

/* A clone may stand in for its original at any time. */
static bool is_sound(const struct member *m)
{
    return !m->harmed && !m->learner && !member_is_damaged(m) &&
           !clone_involves(m);
}

/* A member that has missed the commit of a removal still counts the removed voter. It then
 * needs more votes, and the removed member refuses to run. */
static bool may_still_be_counted(const struct member *gone)
{
    for (unsigned i = 0; i < SIM_SLOTS && gone->has_left; i++) {
        const struct life *life = member_life(i);

        if (member_counts(member_at(i)) &&
            (life == NULL || engine_has_voter(life->node->engine, gone->id)))
            return true;
    }
    return false;
}

/* Whether a majority stays sound without `a` and `b`, which may be the same or NULL. The
 * membership does not include `outside`, which may be NULL too. */
static bool has_sound_majority(const struct member *a, const struct member *b,
                               const struct member *outside)
{
    unsigned sound = 0;
    unsigned all = 0;

    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        const struct member *m = member_at(i);

        all += may_still_be_counted(m);
        if (!member_counts(m) || m == outside)
            continue;
        all++;
        sound += m != a && m != b && is_sound(m);
    }
    return 2 * sound > all;
}

/* Emptied founders that reach no peer would found a second cluster if they were a
 * majority of --initial-cluster, whatever the membership is by now. */
static bool has_sound_founders(const struct member *a, const struct member *b)
{
    unsigned sound = 0;

    for (unsigned i = 0; i < member_settings.first_members; i++)
        sound +=
            member_at(i) != a && member_at(i) != b && !member_at(i)->harmed;
    return 2 * sound > member_settings.first_members;
}

/* Whether a majority stays sound without these two members, which may be the same, before
 * and after a membership change that is under way. */
static bool can_spare(const struct member *a, const struct member *b)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (member_at(i)->is_changing &&
            !has_sound_majority(a, b, member_at(i)))
            return false;
    return has_sound_majority(a, b, NULL) &&
           (harm_is_repairable() || has_sound_founders(a, b));
}

bool harm_allows_removal(const struct member *m)
{
    return has_sound_majority(NULL, NULL, m);
}

/* No member can notice a loss before the members have recorded each other's identity. */
static bool may_harm(const struct member *m)
{
    return !over && member_counts(m) && can_spare(m, m) &&
           (m->harmed || member_is_known_to_all(m));
}

static bool is_in_order(const struct member *m)
{
    return unmounted[m->slot] == 0 && m != swapped[0] && m != swapped[1] &&
           !clone_involves(m);
}

/* It has caught up as a voter, and no fault is waiting to be noticed. */
static bool has_recovered(const struct member *m)
{
    const struct life *life = member_life(m->slot);
    const struct life *leader = member_leader();

    return life != NULL && leader != NULL && is_in_order(m) &&
           node_has_caught_up(life->node) && node_refusal(life->node) == NULL &&
           !standing_facts(life->node->standing).loss_suspected &&
           !standing_saved_identity(life->node->standing)->wal_unchecked &&
           engine_applied(life->node->engine) ==
               engine_last_index(leader->node->engine) &&
           engine_has_voter(leader->node->engine, m->id) &&
           !disk_is_damaged(volume_wal_dir(m->slot));
}

static bool has_published(const struct member *m)
{
    const struct life *leader = member_leader();
    const struct cluster_member *listed =
        leader != NULL ? cluster_find(leader->node->domain.cluster, m->id)
                       : NULL;

    /* A repair also needs the list of sources, which is saved a moment later. */
    return listed != NULL && listed->client_urls[0] != NULL &&
           member_life(m->slot) != NULL && m->life->node->damage.has_peers;
}

static void mark_damaged(struct member *m, const char *how)
{
    sim_say("%u: %s", m->slot, how);
    m->harmed = m->was_harmed = true;
    m->repaired = false;
    if (m->life != NULL)
        m->life->harmed = true;
}

void harm_mark(struct member *m, const char *how)
{
    mark_damaged(m, how);
    m->needs_operator = true;
    m->wal_start = 0;
}

void harm_add_again(struct member *m)
{
    harm_mark(m, "is added again on its old volume");
    published[m->slot] = false;
}

static void empty_as_operator(struct member *m)
{
    harm_mark(m, "the operator empties its volumes");
    volume_empty(m->slot, VOLUME_BOTH);
}

/* Only an operator gives up data whose place in the cluster is held by a voter that has
 * never published: an unreadable store, or the data from before `member add`. */
static bool awaits_operator(const struct member *m)
{
    const struct life *leader = member_leader();
    const struct cluster_member *listed =
        leader != NULL
            ? cluster_find_at(leader->node->domain.cluster,
                              (char *const *)(uintptr_t)member_urls(m->slot))
            : NULL;

    return over && member_settings.auto_rejoin && m->life == NULL &&
           listed != NULL && !listed->is_learner &&
           listed->client_urls[0] == NULL &&
           (member_is_damaged(m) ||
            (listed->name[0] == '\0' &&
             cluster_is_removed(leader->node->domain.cluster, m->id)));
}

/* A cluster's first leader can fail before a quorum has learned its history id. Its successor
 * chooses another id if its log no longer has the first request. A member that is damaged
 * while it has the abandoned id keeps its data (rule 2 of startup), and asks the operator. */
static bool has_abandoned_history(const struct member *m)
{
    static uint64_t histories[SIM_SLOTS];
    const struct life *leader = member_leader();
    uint64_t *history = &histories[m->slot];

    if (m->life != NULL && m->life->up)
        *history = standing_identity(m->life->node->standing)->history;
    return over && m->harmed && !rules_have_ended() && leader != NULL &&
           *history != 0 &&
           *history != standing_identity(leader->node->standing)->history &&
           exits_first_histories_differ() && exits_blame_history(m);
}

void harm_note_dead_end(const struct member *m, enum dead_end kind)
{
    sim_say("%u cannot rejoin: %s", m->slot, harm_dead_end_text(kind));
    dead_ends |= 1U << kind;
}

static void resolve_dead_end(struct member *m, enum dead_end kind)
{
    harm_note_dead_end(m, kind);
    if (m->life != NULL) {
        member_crash(m, false);
        member_restart_after(m, SIM_S);
    }
    empty_as_operator(m);
}

unsigned harm_dead_ends(void)
{
    return dead_ends;
}

const char *harm_dead_end_text(enum dead_end kind)
{
    static const char *const texts[DEAD_ENDS] = {
        [DEAD_END_FIRST_HISTORY] =
            "a damaged member has an abandoned first history id",
        [DEAD_END_UNPUBLISHED] =
            "a voter that has never published is listed at the member's URL",
        [DEAD_END_CANCELED_RECOVERY] =
            "a recovery is canceled after it has saved its history id",
    };

    return texts[kind];
}

/* Damage to a store can wait for a later read, so it excuses a repair while it is there.
 * After a lost quorum, the remedy may still replace a member that looks sound. */
static void note_recovery(struct member *m)
{
    if (!(m->harmed || m->was_harmed) || !has_recovered(m))
        return;
    m->harmed = m->needs_operator = false;
    if (!member_is_damaged(m) && !damage_is_found(&m->life->node->damage) &&
        !atomic_load(&m->life->node->scrub.wal_damaged) && !rules_have_ended())
        m->was_harmed = m->life->harmed = false;
}

static void note_recoveries(void *arg)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        if (has_abandoned_history(member_at(i)))
            resolve_dead_end(member_at(i), DEAD_END_FIRST_HISTORY);
        else if (awaits_operator(member_at(i)))
            resolve_dead_end(member_at(i), DEAD_END_UNPUBLISHED);
        published[i] |= has_published(member_at(i));
        note_recovery(member_at(i));
    }
    sim_at(SIM_S / 5, NULL, note_recoveries, arg);
}

/* The member starts again a little later. */
static void take_down(struct member *m)
{
    member_crash(m, sim_chance(500));
    member_restart_after(m, sim_between(SIM_MS, 2 * SIM_S));
}

static unsigned random_volumes(void)
{
    return member_settings.wal_volume ? (unsigned)sim_between(1, VOLUME_BOTH)
                                      : VOLUME_BOTH;
}

/* ---- damage ------------------------------------------------------------- */

static void flip_store_now(struct member *m)
{
    /* LMDB trusts the pages of an open file, so only a record is damaged then. */
    bool any_page = m->life == NULL && sim_chance(700);

    /* By design, only an operator gives up an unreadable store for a cluster that has
     * never seen its member. */
    if (published[m->slot] && disk_flip_store(member_store_path(m), any_page))
        mark_damaged(m, "a bit of the store flips");
}

static void cut_off(const struct member *m, const struct member *except)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        net_cut(m->slot, i, i != except->slot);
        net_cut(i, m->slot, i != except->slot);
    }
}

/* For a while, the damaged leader reaches only a member that lags. */
static void flip_store_beside(void *lagging)
{
    struct life *leader = member_leader();
    struct member *m = leader != NULL ? member_at(leader->slot) : NULL;

    if (m != NULL && m != lagging && may_harm(m)) {
        cut_off(m, lagging);
        member_crash(m, false);
        /* Several, so that startup meets one of them. */
        for (int i = 0; i < 8; i++)
            flip_store_now(m);
        member_restart_after(m, SIM_MS);
    }
    nemesis_heal_after(2 * SIM_S);
}

static void flip_store(struct member *m)
{
    if (sim_chance(400)) {
        sim_say("%u is cut off, to become a stale source", m->slot);
        cut_off(m, m);
        sim_at(3 * SIM_S, NULL, flip_store_beside, m);
        return;
    }
    if (sim_chance(400))
        take_down(m);
    disk_faults(m->slot)->low_space = sim_chance(400);
    flip_store_now(m);
}

/* The last sync mark may be the only evidence that a zeroed block was synced. */
enum { LAST_MARK_FLIPPED = 1, BLOCK_ZEROED = 2 };

static void note_wal_damage(const struct member *m, unsigned kind)
{
    static unsigned kinds[SIM_SLOTS];

    kinds[m->slot] |= kind;
    if (kinds[m->slot] == (LAST_MARK_FLIPPED | BLOCK_ZEROED))
        promises_may_forget(m->slot);
}

static void flip_wal(struct member *m)
{
    bool in_last_mark;

    if (sim_chance(700))
        take_down(m);
    if (!disk_flip_wal(volume_wal_dir(m->slot), &in_last_mark))
        return;
    exits_note_wal_damage(m);
    harm_mark(m, "a bit of the WAL flips");
    if (in_last_mark)
        note_wal_damage(m, LAST_MARK_FLIPPED);
}

static void zero_wal_now(struct member *m)
{
    if (!disk_zero_wal(volume_wal_dir(m->slot)))
        return;
    exits_note_wal_damage(m);
    harm_mark(m, "a block of the WAL reads as zeros");
    note_wal_damage(m, BLOCK_ZEROED);
}

static void zero_wal(struct member *m)
{
    if (sim_chance(500))
        take_down(m);
    zero_wal_now(m);
    /* The store would show that the WAL once reached further. */
    if (m->life == NULL && sim_chance(500))
        flip_store_now(m);
}

static void cut_wal(struct member *m)
{
    member_crash(m, true);
    take_down(m);
    if (!disk_cut_wal(volume_wal_dir(m->slot)))
        return;
    harm_mark(m, "the WAL loses its tail");
    promises_may_forget(m->slot);
}

/* The slots that miss the last writes before a disk drops its cache, as a mask. */
static unsigned stale_slots;

/* The power fails everywhere. The members that have the last writes return last. */
static void drop_cache_now(void *arg)
{
    struct member *m = arg;
    unsigned stale = stale_slots;

    stale_slots = 0;
    nemesis_heal_after(0);
    if (!may_harm(m))
        return;
    for (unsigned i = 0; i < SIM_SLOTS; i++) {
        if (member_at(i)->life == NULL || (stale >> i & 1))
            continue;
        member_crash(member_at(i), true);
        member_restart_after(member_at(i), sim_between(4 * SIM_S, 7 * SIM_S));
    }
    cut_wal(m);
    if (disk_zero_store_header(member_store_path(m)))
        harm_mark(m, "the store loses its header");
}

/* First cuts off as many others as the cluster can do without. */
static void drop_cache(struct member *m)
{
    unsigned left = (member_count() - 1) / 2;
    unsigned first = (unsigned)sim_below(SIM_SLOTS);

    if (stale_slots != 0 || !published[m->slot])
        return;
    for (unsigned i = 0; i < SIM_SLOTS && left > 0; i++) {
        const struct member *other = member_at((first + i) % SIM_SLOTS);

        if (other == m || !member_counts(other) ||
            other->life == member_leader())
            continue;
        sim_say("%u is cut off, to miss the last writes", other->slot);
        cut_off(other, other);
        stale_slots |= 1U << other->slot;
        left--;
    }
    sim_at(sim_between(SIM_S / 4, SIM_S), NULL, drop_cache_now, m);
}

/* ---- mistakes ----------------------------------------------------------- */

static void empty(struct member *m)
{
    take_down(m);
    harm_mark(m, "a volume is emptied");
    volume_empty(m->slot, random_volumes());
}

static void mount_again(void *arg)
{
    struct member *m = arg;

    if (unmounted[m->slot] == 0)
        return;
    take_down(m);
    harm_mark(m, "its volume is mounted again");
    volume_put_back(m->slot, unmounted[m->slot], "unmounted");
    if (unmounted[m->slot] & VOLUME_DATA)
        promises_store_replaced(m->slot);
    unmounted[m->slot] = 0;
}

static void unmount(struct member *m)
{
    if (!is_in_order(m))
        return;
    take_down(m);
    harm_mark(m, "a volume is not mounted");
    unmounted[m->slot] = random_volumes();
    volume_set_aside(m->slot, unmounted[m->slot], "unmounted");
    sim_at(sim_between(SIM_S, 8 * SIM_S), NULL, mount_again, m);
}

static void put_copy_back(void *arg)
{
    struct member *m = arg;
    unsigned volumes = random_volumes();

    has_copy[m->slot] = false;
    if (!may_harm(m) || !is_in_order(m))
        return;
    take_down(m);
    harm_mark(m, "an older copy is put back");
    volume_put_back(m->slot, volumes, "copy");
    if (volumes & VOLUME_WAL)
        promises_may_forget(m->slot);
    if (volumes & VOLUME_DATA)
        promises_store_replaced(m->slot);
}

static void roll_back(struct member *m)
{
    if (has_copy[m->slot] || member_life(m->slot) == NULL || !is_in_order(m))
        return;
    has_copy[m->slot] = true;
    volume_copy(m->slot, m->slot, "copy");
    sim_at(sim_between(SIM_S / 2, 9 * SIM_S), NULL, put_copy_back, m);
}

static void move_lost_back(void *arg)
{
    struct member *m = arg;

    if (!may_harm(m) || !is_in_order(m) || !volume_has_lost(m->slot))
        return;
    take_down(m);
    harm_mark(m, "the operator moves its data back from lost/");
    volume_move_lost_back(m->slot);
    promises_may_forget(m->slot);
}

void harm_data_was_moved_aside(unsigned slot)
{
    struct member *m = member_at(slot);

    m->repaired = false;
    /* The new directory belongs to this host's URL, so it must not be exchanged back. */
    m->harmed |= m == swapped[0] || m == swapped[1];
    if (sim_chance(200))
        sim_at(sim_below(sim_chance(500) ? SIM_MS : SIM_S), NULL,
               move_lost_back, m);
}

static struct member *any_member(void)
{
    struct member *m;

    do
        m = member_at((unsigned)sim_below(SIM_SLOTS));
    while (!member_counts(m));
    return m;
}

static struct member *another_sound(const struct member *m)
{
    struct member *other = any_member();

    return other != m && is_sound(m) && is_sound(other) && is_in_order(m) &&
                   is_in_order(other) && member_is_known_to_all(other)
               ? other
               : NULL;
}

static void exchange_volumes(struct member *a, struct member *b)
{
    struct member before = *a;

    sim_say("%u and %u exchange their volumes", a->slot, b->slot);
    take_down(a);
    take_down(b);
    volume_swap(a->slot, b->slot);
    a->id = b->id;
    b->id = before.id;
    a->directory = b->directory;
    b->directory = before.directory;
    a->harmed = b->harmed;
    b->harmed = before.harmed;
    a->needs_operator = b->needs_operator;
    b->needs_operator = before.needs_operator;
    a->wal_start = b->wal_start = 0;
    a->was_harmed = b->was_harmed = true;
}

static void swap(struct member *m)
{
    struct member *other = another_sound(m);

    if (other == NULL || swapped[0] != NULL)
        return;
    swapped[0] = m;
    swapped[1] = other;
    exchange_volumes(m, other);
}

/* The operator empties whatever is not the data of the other host's first member. */
static void undo_swap(void)
{
    exchange_volumes(swapped[0], swapped[1]);
    for (size_t i = 0; i < 2; i++) {
        struct member *m = swapped[i];

        swapped[i] = NULL;
        if (m->harmed)
            empty_as_operator(m);
    }
}

/* The clone runs on a spare machine, or in the place of another member's data. */
static void make_clone(struct member *m)
{
    struct member *host = another_sound(m);

    if (!is_sound(m) || !is_in_order(m) || member_life(m->slot) == NULL)
        return;
    if (host == NULL || !can_spare(m, host) || sim_chance(300))
        host = member_at(MEMBER_SPARE_SLOT);
    clone_start(m, host);
}

/* ---- by chance ---------------------------------------------------------- */

/* Half of the time a member that is harmed already, so that faults combine. */
static struct member *choose_victim(void)
{
    struct life *leader = member_leader();

    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (member_counts(member_at(i)) && member_at(i)->harmed &&
            sim_chance(500))
            return member_at(i);
    if (swapped[0] != NULL && sim_chance(500))
        return swapped[sim_below(2)];
    return leader != NULL && sim_chance(200) ? member_at(leader->slot)
                                             : any_member();
}

void harm_strike(void)
{
    static void (*const strikes[HARM_KINDS])(struct member *) = {
        [HARM_FLIP_STORE] = flip_store, [HARM_FLIP_WAL] = flip_wal,
        [HARM_ZERO_WAL] = zero_wal,     [HARM_CUT_WAL] = cut_wal,
        [HARM_EMPTY] = empty,           [HARM_UNMOUNT] = unmount,
        [HARM_ROLL_BACK] = roll_back,   [HARM_SWAP] = swap,
        [HARM_CLONE] = make_clone,      [HARM_DROP_CACHE] = drop_cache,
    };
    struct member *m = choose_victim();
    enum harm_kind kind;

    do
        kind = (enum harm_kind)sim_below(HARM_KINDS);
    while (!harm_is_chosen(kind));
    if (may_harm(m))
        strikes[kind](m);
}

static void start_harm(void)
{
    if (chosen != 0)
        note_recoveries(NULL);
}

/* No election or restart follows the last harm, so the member has to notice it. */
static void strike_last(void)
{
    struct member *m = choose_victim();

    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (has_copy[i])
            put_copy_back(member_at(i));
    if (harm_is_chosen(HARM_ZERO_WAL) && may_harm(m))
        zero_wal_now(m);
}

static void end_harm(void)
{
    if (chosen != 0)
        strike_last();
    over = true;
    clone_stop();
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        mount_again(member_at(i));
    if (swapped[0] != NULL)
        undo_swap();
}

/* ---- the scrub ---------------------------------------------------------- */

static void check_scrub(void *arg)
{
    const struct life *life = arg;
    struct errmsg msg = {""};
    struct wal_contents log;
    int err = wal_read(volume_wal_dir(life->slot), NULL, &log, &msg);

    if (err == 0)
        wal_contents_close(&log);
    SIM_RULE(err != ERR_CORRUPT || atomic_load(&life->node->scrub.wal_damaged),
             "the scrub of %u misses damage that its next startup finds: %s",
             life->slot, msg.text);
}

static void verify_scrubs(void)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (member_life(i) != NULL && disk_is_damaged(volume_wal_dir(i)))
            (void)run_task(member_life(i), check_scrub, member_life(i));
}

SIM_PART(harm) = {
    .start = start_harm,
    .end_faults = end_harm,
    .verify = verify_scrubs,
};
