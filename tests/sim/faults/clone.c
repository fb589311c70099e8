/* Implements clone.h. */
#include "clone.h"

#include "checks/promises.h"
#include "checks/rules.h"
#include "harm.h"
#include "node/internal.h"
#include "node/standing/internal.h"
#include "system/net.h"
#include "volume.h"

#define WATCH_EVERY_NS (20 * SIM_MS)
/* The time that the peers have to notice an original that has returned. */
#define RETURN_NS (2 * SIM_S)
/* Most of an election timeout. */
#define REFUTE_TICKS 7

/* The latest clone. Its messages may arrive after its end. */
static struct {
    struct member *original;
    struct member *host;
    uint64_t id;
    uint64_t directory;
    bool exists;
    bool stands_in;
    const struct life *original_life;
    uint64_t absent_until_ns;
} copy;

bool clone_is(const struct life *life)
{
    return copy.exists && life->slot == copy.host->slot;
}

bool clone_stands_in(void)
{
    return copy.exists && copy.stands_in;
}

bool clone_involves(const struct member *m)
{
    return copy.exists && (m == copy.original || m == copy.host);
}

static void note_absence(void)
{
    const struct life *life = member_life(copy.original->slot);

    if (life == NULL || life != copy.original_life || copy.original->harmed ||
        net_is_disturbed(life->slot))
        copy.absent_until_ns = sim.now_ns + RETURN_NS;
    copy.original_life = life;
}

static void watch_original(void *arg)
{
    if (!copy.exists)
        return;
    note_absence();
    sim_at(WATCH_EVERY_NS, NULL, watch_original, arg);
}

static void take_host_down(void)
{
    member_crash(copy.host, sim_chance(500));
    member_restart_after(copy.host, sim_between(SIM_MS, SIM_S));
}

void clone_stop(void)
{
    if (!copy.exists)
        return;
    take_host_down();
    harm_mark(copy.host, "the operator removes the clone");
    volume_empty(copy.host->slot, VOLUME_BOTH);
    if (copy.host->slot == MEMBER_SPARE_SLOT)
        copy.host->id = 0;
    copy.exists = false;
}

static void stop_later(void *arg)
{
    (void)arg;
    clone_stop();
}

/* The spare machine is no member. Its settings list the original's cluster. */
static void start_on_spare(void)
{
    struct cluster_list list;

    list.members = (struct cluster_member *)(uintptr_t)cluster_members(
        copy.original->life->node->domain.cluster, &list.n);
    copy.host->removed = true;
    member_join(copy.host, copy.id, false, &list);
}

void clone_start(struct member *original, struct member *host)
{
    if (copy.exists)
        return;
    copy.original = original;
    copy.host = host;
    copy.id = host->id = original->id;
    copy.directory = original->directory;
    copy.exists = true;
    copy.stands_in = false;
    copy.original_life = original->life;
    copy.absent_until_ns = 0;
    take_host_down();
    sim_say("%u is cloned", original->slot);
    harm_mark(host, "it gets a copy of another member's volumes");
    volume_copy(original->slot, host->slot, "clone");
    volume_put_back(host->slot, VOLUME_BOTH, "clone");
    if (host->slot == MEMBER_SPARE_SLOT)
        start_on_spare();
    watch_original(NULL);
    sim_at(sim_between(SIM_S, 5 * SIM_S), NULL, stop_later, NULL);
}

static void note_clone_message(const struct raft_message *m)
{
    note_absence();
    if (!copy.stands_in && sim.now_ns < copy.absent_until_ns) {
        sim_say("the clone stands in for %u", copy.original->slot);
        copy.stands_in = copy.original->harmed = true;
    }
    if (copy.stands_in)
        promises_clone_sent(copy.directory, m);
}

/* A heartbeat commits only what its recipient has acknowledged. The original would take a
 * higher index for proof that it has lost entries. After a clone has stood in, the leader
 * cannot know better at once, but must refute that within an election timeout. */
static void check_original(const struct life *life,
                           const struct raft_message *m)
{
    const struct claim *claim = &life->node->standing->loss_claim;

    if (copy.stands_in && (claim->term == 0 || claim->ticks < REFUTE_TICKS))
        return;
    SIM_RULE(
        m->type != RAFT_MSG_HEARTBEAT || copy.original->was_harmed ||
            m->commit <= engine_last_index(life->node->engine),
        "%u is displaced by its clone, which has acknowledged index %" PRIu64,
        life->slot, m->commit);
}

void clone_check_message(unsigned from_slot, const struct life *to,
                         const struct raft_message *m)
{
    if (copy.host == NULL || rules_have_ended())
        return;
    if (from_slot == copy.host->slot && m->from == copy.id)
        note_clone_message(m);
    else if (to->slot == copy.original->slot && to->up && m->to == copy.id)
        check_original(to, m);
}
