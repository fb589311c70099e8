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

/* The index of the last removal of another member that each slot has acknowledged. */
static uint64_t acknowledged_index[SIM_SLOTS];
/* A voter that stays down until the others have taken a write, or NULL. */
static struct member *absent;

static void check_removal_is_kept(struct life *life)
{
    struct raft_status status;

    raft_status(engine_raft(life->node->engine), &status);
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

        if (!m->removed && m != absent)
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

static bool any_has_applied_removal(const struct member *leaving)
{
    for (unsigned i = 0; i < member_settings.first_members; i++)
        if (has_applied_removal(member_at(i), leaving))
            return true;
    return false;
}

static void on_removal_ended(struct node_change *change)
{
    struct removal *r = container_of(change, struct removal, change);

    sim_say("%u responds to the removal: %s", r->asked->slot,
            err_text(change->err));
    if (change->err == 0 && change->id != member_at(r->asked->slot)->id)
        acknowledged_index[r->asked->slot] = r->asked->node->members.conf_index;
    cluster_list_close(&change->members);
    r->has_response = true;
}

static void send_removal(void *arg)
{
    struct removal *r = arg;

    node_change_members(r->asked->node, &r->change);
}

/* Returns right after the event in which the member responds, or earlier: after the one in
 * which the first member applies the removal. */
static void request_removal(struct life *asked, const struct member *leaving)
{
    struct removal *r = mem_zalloc(sizeof(*r));
    bool awaits_response = sim_chance(600);

    r->asked = asked;
    r->change = (struct node_change){.kind = NODE_REMOVE_MEMBER,
                                     .id = leaving->id,
                                     .done = on_removal_ended};
    sim_at(SIM_US, asked, send_removal, r);
    while (!r->has_response && !asked->dead &&
           (awaits_response || !any_has_applied_removal(leaving)) && sim_step())
        continue;
}

/* The strict check refuses a removal for some seconds after a restart. A member that
 * removes itself may also exit without a response. */
static void remove_with_retries(struct member *asked,
                                const struct member *leaving)
{
    uint64_t end_ns = sim.now_ns + REMOVAL_NS;

    while (!any_has_applied_removal(leaving)) {
        SIM_RULE(sim.now_ns < end_ns, "%u cannot be removed", leaving->slot);
        run_until(sim.now_ns + sim_below(SIM_S));
        if (member_life(asked->slot) != NULL)
            request_removal(asked->life, leaving);
        else
            asked = any_remaining();
    }
}

/* The two voters that then remain of four are no quorum of the previous members. */
static void stop_one_of_four(void)
{
    if (member_count() != 4 || sim_chance(300))
        return;
    absent = any_remaining();
    sim_say("%u stays down during the next removal", absent->slot);
    member_crash(absent, false);
    ledger_await_write();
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
    stop_one_of_four();

    struct member *asked = any_remaining();
    struct member *leaving = any_remaining();

    sim_say("the operator removes %u through %u", leaving->slot, asked->slot);
    leaving->removed = true;
    remove_with_retries(asked, leaving);
    crash_most_members();
    ledger_await_write();
    if (absent != NULL)
        member_start(absent);
    absent = NULL;
    run_await(run_unconverged);
    SIM_RULE(has_applied_removal(any_remaining(), leaving),
             "%u is a member again after its removal", leaving->slot);
    member_crash(leaving, false);
}

void shrink_run(void)
{
    run_await(run_unconverged);
    rules_end();
    ledger_start();
    while (member_count() > 1)
        shrink_by_one();
    ledger_stop();
    run_until(sim.now_ns + SIM_S);
    run_await(run_unconverged);
    (void)ledger_verify(member_leader(), 0, 0);
}
