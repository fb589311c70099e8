/* Implements shrink.h. */
#include "shrink.h"

#include "checks/ledger.h"
#include "checks/rules.h"
#include "node/internal.h"
#include "part.h"
#include "run.h"
#include "system/member.h"

#define REMOVAL_NS (40 * SIM_S)

struct removal {
    struct node_change change;
    struct life *asked;
    bool has_response;
};

/* The index of the last removal that each slot has acknowledged. */
static uint64_t acknowledged_index[SIM_SLOTS];

static void check_removal_is_kept(struct life *life)
{
    struct raft_status status;

    raft_status(life->node->engine.raft, &status);
    SIM_RULE(status.commit >= acknowledged_index[life->slot],
             "%u has forgotten the removal that it acknowledged at index "
             "%" PRIu64,
             life->slot, acknowledged_index[life->slot]);
}

SIM_PART(shrink) = {.opened = check_removal_is_kept};

static struct member *any_remaining(void)
{
    for (;;) {
        struct member *m =
            member_at((unsigned)sim_below(member_settings.first_members));

        if (!m->removed)
            return m;
    }
}

static bool has_applied_removal(const struct member *m,
                                const struct member *leaving)
{
    const struct life *life = member_life(m->slot);

    return life != NULL &&
           cluster_is_removed(life->node->domain.cluster, leaving->id);
}

static void on_removal_ended(struct node_change *change)
{
    struct removal *r = container_of(change, struct removal, change);

    sim_say("%u responds to the removal: %s", r->asked->slot,
            err_text(change->err));
    if (change->err == 0)
        acknowledged_index[r->asked->slot] = r->asked->node->members.conf_index;
    cluster_list_close(&change->members);
    r->has_response = true;
}

static void send_removal(void *arg)
{
    struct removal *r = arg;

    node_change_members(r->asked->node, &r->change);
}

/* Returns right after the event in which the member responds; true if it reports success. */
static bool request_removal(struct life *asked, const struct member *leaving)
{
    struct removal *r = mem_zalloc(sizeof(*r));

    r->asked = asked;
    r->change = (struct node_change){.kind = NODE_REMOVE_MEMBER,
                                     .id = leaving->id,
                                     .done = on_removal_ended};
    sim_at(SIM_US, asked, send_removal, r);
    while (!r->has_response && !asked->dead && sim_step())
        continue;
    return r->has_response && r->change.err == 0;
}

/* The strict check refuses a removal for some seconds after a restart. A member that
 * removes itself may also exit without a response; the result is then false. */
static bool remove_with_retries(struct member *asked,
                                const struct member *leaving)
{
    uint64_t end_ns = sim.now_ns + REMOVAL_NS;
    bool is_acknowledged = false;

    while (!has_applied_removal(asked, leaving)) {
        SIM_RULE(sim.now_ns < end_ns, "%u cannot be removed", leaving->slot);
        run_until(sim.now_ns + sim_below(SIM_S));
        if (member_life(asked->slot) != NULL)
            is_acknowledged = request_removal(asked->life, leaving);
        else
            asked = any_remaining();
    }
    return is_acknowledged;
}

/* Without a response, the last member may lack the commit. It cannot commit the removal again
 * on its own, so it must not crash yet (docs/internals/consensus.md, "Membership changes"). */
static void await_last_member(const struct member *leaving)
{
    const struct member *last = any_remaining();
    uint64_t end_ns = sim.now_ns + REMOVAL_NS;

    while (!has_applied_removal(last, leaving) && sim_step())
        SIM_RULE(sim.now_ns < end_ns, "%u does not learn that it is alone",
                 last->slot);
}

static void crash_most_members(void)
{
    if (sim_chance(300))
        run_until(sim.now_ns + sim_below(200 * SIM_MS));
    for (unsigned i = 0; i < member_settings.first_members; i++) {
        struct member *m = member_at(i);

        if (m->life == NULL || sim_chance(250))
            continue;
        member_crash(m, sim_chance(500));
        if (sim_chance(500))
            member_start(m);
        else if (!m->removed)
            member_restart_after(m, sim_between(SIM_MS, SIM_S));
    }
}

static void shrink_by_one(void)
{
    struct member *asked = any_remaining();
    struct member *leaving = any_remaining();

    sim_say("the operator removes %u through %u, while %u leads", leaving->slot,
            asked->slot, member_leader()->slot);
    leaving->removed = true;
    bool is_acknowledged = remove_with_retries(asked, leaving);
    if (member_count() == 1 && !is_acknowledged)
        await_last_member(leaving);
    crash_most_members();
    ledger_await_write();
    run_await(run_unconverged);
    SIM_RULE(has_applied_removal(any_remaining(), leaving),
             "%u is a member again after its removal", leaving->slot);
    member_crash(leaving, false);
}

/* A full window or a leadership transfer can keep the commit from the last member until
 * the removed leader has left, even without a crash. */
static unsigned final_size(void)
{
    return member_settings.messages <= 4 || member_settings.has_priorities ? 2
                                                                           : 1;
}

void shrink_run(void)
{
    run_await(run_unconverged);
    rules_end();
    ledger_start();
    while (member_count() > final_size())
        shrink_by_one();
    ledger_stop();
    run_until(sim.now_ns + SIM_S);
    run_await(run_unconverged);
    (void)ledger_verify(member_leader(), 0, 0);
}
