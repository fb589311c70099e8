/* Keeps a member that has just started from voting until it knows whether a peer was restored. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"

#define WAIT_ELECTIONS 5

static void set_wait_end(struct other_clusters *others)
{
    others->wait_ends_ns =
        clock_mono_ns() +
        (WAIT_ELECTIONS * others->members->config->flags.election_ms *
         NS_PER_MS);
}

static void end_wait_for_peers(struct other_clusters *others)
{
    others->wait_ends_ns = 0;
    standing_note_awaits_peers(others->members->standing, false);
}

void others_begin_wait(struct other_clusters *others)
{
    set_wait_end(others);
    standing_note_awaits_peers(others->members->standing, true);
}

void others_prolong_wait(struct other_clusters *others)
{
    if (others->wait_ends_ns == 0)
        return;
    set_wait_end(others);
    if (log_rate_is_due(&others->restore_log_ns, clock_mono_ns(),
                        OTHERS_LOG_EVERY_NS))
        log_info("waiting for a restored peer to finish its startup and to "
                 "have a leader");
}

void others_note_restored_peer(struct other_clusters *others, struct bytes body)
{
    if (others->restored.n > 0 ||
        other_clusters_own_view(others).idle_ms == 0 ||
        cluster_list_read(body, &others->restored) < 0)
        return;
    /* The member must not help to elect a leader before it restarts. */
    standing_note_awaits_peers(others->members->standing,
                               others->restored.n > 0);
}

/* Returns whether the responses of this round make it useless to wait for a restored peer. */
static bool may_end_wait(const struct other_clusters *others)
{
    bool have_all_responded = true;
    bool would_all_follow = true;

    for (size_t i = 0; i < others->n_peers; i++) {
        unsigned status = others->peers[i].status;

        have_all_responded &= status != 0;
        would_all_follow &= status == 0 || status == COMPARE_IDLE;
    }
    /* A sole voter's election would come before the round's other responses. */
    if (others->n_calls > 0 && engine_is_sole_voter(others->members->engine))
        return false;
    return others->restored.n == 0 && (have_all_responded || !would_all_follow);
}

void others_weigh_responses(struct other_clusters *others)
{
    if (may_end_wait(others))
        end_wait_for_peers(others);
}

void others_check_wait(struct other_clusters *others, uint64_t now_ns)
{
    if (others->had_leader)
        cluster_list_close(&others->restored);
    if (others->restored.n == 0 &&
        (others->had_leader || now_ns >= others->wait_ends_ns))
        end_wait_for_peers(others);
}
