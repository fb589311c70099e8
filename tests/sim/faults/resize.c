/* Implements resize.h. */
#include "resize.h"

#include "checks/rules.h"
#include "harm.h"
#include "nemesis.h"
#include "node/internal.h"
#include "part.h"

#define MEMBERS_MAX 6

static struct {
    struct member *member; /* NULL: no change is under way */
    enum node_change_kind kind;
    uint64_t began_index;     /* a leader that has applied less is outdated */
    const struct life *asked; /* has not responded yet */
} plan;

struct request {
    struct node_change change;
    struct cluster_member added;
    struct member *member;
    struct life *life;
};

static char **urls_of(const struct member *m)
{
    return (char **)(uintptr_t)member_urls(m->slot);
}

static void finish(void)
{
    sim_say("the operator has %s %u",
            plan.kind == NODE_REMOVE_MEMBER ? "removed" : "added",
            plan.member->slot);
    plan.member->removed = plan.kind == NODE_REMOVE_MEMBER;
    plan.member->has_left = plan.member->removed;
    plan.member->is_changing = false;
    plan.member = NULL;
}

static void on_changed(struct node_change *change)
{
    const struct request *r = container_of(change, struct request, change);

    sim_say("change %d of %u: %s", change->kind, r->member->slot,
            err_text(change->err));
    nemesis_moment(r->life);
    cluster_list_close(&change->members);
    if (plan.asked == r->life)
        plan.asked = NULL;
    /* From here on, the member must not return by a rejoin. */
    if (change->err == 0 && change->kind == NODE_REMOVE_MEMBER &&
        plan.member == r->member)
        finish();
}

static void send_request(void *arg)
{
    struct request *r = arg;

    if (!r->life->stopping)
        node_change_members(r->life->node, &r->change);
}

static void ask(uint64_t id)
{
    struct request *r = mem_zalloc(sizeof(*r));

    r->member = plan.member;
    /* A forwarded promotion would need a token. */
    r->life = plan.kind == NODE_PROMOTE_MEMBER ? member_leader()
                                               : member_random_life();
    plan.asked = r->life;
    r->change =
        (struct node_change){.kind = plan.kind, .id = id, .done = on_changed};
    if (plan.kind == NODE_ADD_MEMBER) {
        r->added = (struct cluster_member){.id = id,
                                           .name = (char *)(uintptr_t) "",
                                           .peer_urls = urls_of(plan.member),
                                           .is_learner = true};
        r->change.member = &r->added;
    }
    sim_at(SIM_US, r->life, send_request, r);
}

/* Between two steps of its rejoin, a member is not listed. */
static bool has_vacancy(const struct cluster *cluster)
{
    struct cluster_member joiner = {.id = 1, .peer_urls = urls_of(plan.member)};

    return cluster_rejoin_step(cluster, &joiner, 1).step !=
           CLUSTER_REJOIN_REFUSE;
}

static void start_learner(const struct cluster *cluster, uint64_t id)
{
    struct cluster_list list;

    list.members =
        (struct cluster_member *)(uintptr_t)cluster_members(cluster, &list.n);
    plan.member->removed = false;
    member_join(plan.member, id, false,
                member_settings.resizable ? NULL : &list);
    plan.kind = NODE_PROMOTE_MEMBER;
}

static void take_step(const struct cluster *cluster)
{
    const struct cluster_member *listed =
        cluster_find_at(cluster, urls_of(plan.member));

    if (listed == NULL && plan.kind == NODE_ADD_MEMBER)
        ask(cluster_added_member_id(member_urls(plan.member->slot),
                                    plan.began_index));
    else if (listed == NULL && plan.kind == NODE_REMOVE_MEMBER &&
             !has_vacancy(cluster))
        finish();
    else if (listed == NULL)
        return;
    else if (plan.kind == NODE_ADD_MEMBER)
        start_learner(cluster, listed->id);
    else if (plan.kind == NODE_PROMOTE_MEMBER && !listed->is_learner)
        finish();
    else
        ask(listed->id);
}

static void continue_change(void *arg)
{
    const struct life *leader = member_leader();

    if (rules_have_ended())
        return;
    if (plan.member != NULL && leader != NULL &&
        engine_applied(leader->node->engine) >= plan.began_index &&
        (plan.asked == NULL || plan.asked->dead || plan.asked->stopping))
        take_step(leader->node->domain.cluster);
    sim_at(sim_between(SIM_S / 10, SIM_S / 2), NULL, continue_change, arg);
}

/* An emptied member asks only the peers in its settings, which nothing here updates. So
 * at most one founder is removed. */
static bool may_remove(const struct member *m)
{
    for (unsigned i = 0; i < member_settings.first_members; i++)
        if (member_at(i)->removed && m->slot < member_settings.first_members)
            return false;
    return member_counts(m) && member_count() > 3 && harm_allows_removal(m);
}

/* Only `chorad cluster start` can add a member on a removed member's volume. */
static struct member *choose_addition(void)
{
    for (unsigned i = 0; member_settings.resizable && i < MEMBER_SPARE_SLOT;
         i++)
        if (member_at(i)->removed) {
            harm_add_again(member_at(i));
            return member_at(i);
        }
    return member_free_slot();
}

void resize_begin(void)
{
    static bool has_begun;
    struct member *m = member_at((unsigned)sim_below(MEMBER_SPARE_SLOT));

    if (plan.member != NULL)
        return;
    if (may_remove(m))
        plan.kind = NODE_REMOVE_MEMBER;
    else if (member_count() < MEMBERS_MAX && (m = choose_addition()) != NULL)
        plan.kind = NODE_ADD_MEMBER;
    else
        return;
    sim_say("the operator begins change %d of %u", plan.kind, m->slot);
    plan.member = m;
    plan.began_index = rules_committed();
    m->is_changing = true;
    if (!has_begun)
        continue_change(NULL);
    has_begun = true;
}

bool resize_is_removing(const struct member *m)
{
    return plan.member == m && plan.kind == NODE_REMOVE_MEMBER;
}

static const char *unsettled(void)
{
    return plan.member != NULL ? "a membership change has not finished" : NULL;
}

SIM_PART(resize) = {.unsettled = unsettled};
