/* Decides which calls and streams a member redirects to the other members.
 *
 * The decision takes effect in the folder api/services/redirection:
 *
 *   call_needs.c    classifies a new call by what it needs.
 *   new_calls.c     holds that call, and then refuses it.
 *   hold_time.c     chooses how long it is held.
 *   open_streams.c  ends open watches and lease renewals.
 *
 * A member that stops or refuses all clients needs no decision. Its errors only have to
 * reach each client in a form that makes it try another member:
 *
 *   net/grpc/redirect.c                sends the text after which the Go client retries.
 *   api/gateway/redirect_by_closing.c  closes the connection of an HTTP client. */
#include "node/health.h"

#include <stddef.h>

const char *health_redirection_reason(enum node_availability availability)
{
    static const char *const reasons[] = {
        [NODE_DISK_BLOCKED] = "the disk is stalled; check the disk",
        [NODE_BEHIND] = "this member is not current; check its disk and its "
                        "link to the leader",
        [NODE_CUT_OFF] = "this member reaches no leader; check the other "
                         "members and the network",
    };

    return reasons[availability];
}

/* Returns the admission of a call that needs a current member. */
static enum health_admission admit_if_current(enum node_availability state)
{
    if (health_redirection_reason(state) != NULL)
        return ADMIT_REDIRECT;
    return state == NODE_AVAILABLE ? ADMIT_SERVE : ADMIT_HOLD;
}

/* A call is redirected only if the member lacks what that call needs. */
void health_decide_redirection(const struct health_facts *facts,
                               struct node_health *health)
{
    enum node_availability state = facts->availability;
    enum health_admission current = admit_if_current(state);

    health->learner_takes_streams = true;
    health->is_redirecting = current == ADMIT_REDIRECT;
    health->is_serving &= facts->stage == NODE_SERVING &&
                          !health->is_redirecting && !facts->writes_are_stalled;
    health->tries_reads = state == NODE_DISK_SLOW || state == NODE_DISK_BLOCKED;
    health->outage_ends_leader_watches =
        facts->outage >= NODE_OUTAGE_LEADER_LOST;
    health->ends_watches = facts->outage == NODE_OUTAGE_LONG;
    health->admission[NEED_COMMIT] = current;
    health->admission[NEED_BARRIER] = current;
    if (state == NODE_ELECTING || state == NODE_CUT_OFF)
        health->admission[NEED_LEADER] = current;
    if (health->ends_watches)
        health->admission[NEED_EVENTS] = ADMIT_REDIRECT;
    /* Until it has caught up, a member lacks what any call needs. The clients of a sole
     * voter have no other member to go to. */
    if (facts->stage != NODE_SERVING && !facts->is_sole_voter)
        for (int need = NEED_NOTHING + 1; need < HEALTH_NEEDS; need++)
            health->admission[need] = ADMIT_REDIRECT;
}
