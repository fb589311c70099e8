/* Decides whether members may be removed, and which one is next. Pure.
 *
 * A voter is *healthy* if it completes a linearizable read at its client URL, and knows a
 * leader. The voters that stay must have a healthy majority among themselves.
 * Members that are not healthy voters leave first, so every intermediate
 * membership has a quorum too. A healthy leader leaves last, so its successor
 * is a voter that stays. */
#include "internal.h"

#include "chorad/base/check.h"

/* Members with a lower rank leave first. */
static int leaving_rank(const struct removal_member *member)
{
    return member->is_healthy ? 1 + member->is_leader : 0;
}

int removal_plan(const struct removal_member *members, size_t count,
                 struct removal_plan *out, struct errmsg *msg)
{
    const struct removal_member *target = NULL;
    const struct removal_member *successor = NULL;
    size_t voters = 0;
    size_t healthy = 0;

    for (const struct removal_member *m = members; m < members + count; m++) {
        if (m->is_leaving) {
            if (target == NULL || leaving_rank(m) < leaving_rank(target))
                target = m;
            continue;
        }
        voters += m->is_voter;
        healthy += m->is_healthy;
        if (m->is_healthy &&
            (successor == NULL || m->applied_index >= successor->applied_index))
            successor = m;
    }
    CHECK(target != NULL);
    if (voters == 0)
        return err_set(
            msg, ERR_INVALID,
            "the only voter cannot leave; add its replacement first");
    if (healthy <= voters / 2)
        return err_set(
            msg, ERR_UNHEALTHY,
            "only %zu of the %zu voters that would stay are healthy, which is "
            "no quorum; start the stopped members, or remove them first",
            healthy, voters);
    *out = (struct removal_plan){.target = (size_t)(target - members),
                                 .hands_over =
                                     target->is_healthy && target->is_leader,
                                 .successor = (size_t)(successor - members)};
    return 0;
}
