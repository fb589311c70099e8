/* Decides how a member that has sent its description relates to this one. */
#include "compare.h"

uint64_t compare_age_ms(uint64_t then_ms, uint64_t now_ms)
{
    return now_ms > then_ms ? now_ms - then_ms : 0;
}

static bool is_other_cluster(const struct member_view *own,
                             const struct member_view *caller)
{
    uint64_t member;

    return own->cluster_id != caller->cluster_id ||
           identity_compare(&own->identity, &caller->identity, &member) !=
               IDENTITY_SAME ||
           (own->identity.history != 0 && caller->identity.history != 0 &&
            own->identity.history != caller->identity.history);
}

/* A member that has just joined learns the origin from its first peer. */
static bool has_joined(const struct member_view *own,
                       const struct member_view *caller,
                       const struct compare_facts *facts)
{
    if (caller->identity.origin != 0)
        return caller->identity.origin == own->identity.origin;
    return caller->has_empty_log && caller->cluster_id == own->cluster_id &&
           caller->member_id == facts->unstarted_id;
}

/* A restore writes term 1, and every election has a higher one. A member that joins has the
 * restore's time too, but no data. */
static bool is_unused_restore(const struct member_view *view)
{
    return view->identity.restored_ms != 0 && view->term <= 1 &&
           !view->has_empty_log;
}

/* Both members must get the same order, which durations would not guarantee. */
static bool is_later_restore(const struct identity *a, const struct identity *b)
{
    return a->restored_ms != b->restored_ms ? a->restored_ms > b->restored_ms
                                            : a->origin > b->origin;
}

static bool precedes_restore(const struct member_view *own,
                             const struct member_view *caller,
                             const struct compare_facts *facts)
{
    if (is_unused_restore(caller))
        return is_later_restore(&own->identity, &caller->identity);
    /* After the clock was set back, the restore's age is unknown. */
    if (facts->now_ms < own->identity.restored_ms)
        return caller->has_empty_log;
    return caller->idle_ms > facts->now_ms - own->identity.restored_ms;
}

/* The caller has measured its duration before the request was sent. */
static bool may_seem_later(const struct member_view *own,
                           const struct member_view *caller,
                           const struct compare_facts *facts)
{
    return caller->idle_ms > 0 &&
           caller->idle_ms + COMPARE_TIMEOUT_MS + facts->longest_pause_ms >
               compare_age_ms(own->identity.restored_ms, facts->now_ms);
}

/* The request's delay can only make the restore seem later, and so keep it in force. */
static bool outdates_restore(const struct member_view *own,
                             const struct member_view *caller)
{
    return is_unused_restore(caller) && !is_unused_restore(own) &&
           !own->has_empty_log &&
           own->identity.origin != caller->identity.origin &&
           own->idle_ms < caller->idle_ms;
}

/* The caller has data from before the restore, or has just moved that aside. */
static bool has_never_joined(const struct member_view *caller,
                             const struct compare_facts *facts)
{
    return caller->term > 1 || caller->pending_id == facts->unstarted_id;
}

/* After an election, any member but the leader may have missed that an empty caller has joined,
 * acknowledged writes and lost its data. That caller must not get its vote back. */
static bool may_admit(const struct member_view *own,
                      const struct member_view *caller,
                      const struct compare_facts *facts)
{
    return !facts->awaits_peers &&
           (facts->is_leader || is_unused_restore(own) ||
            has_never_joined(caller, facts));
}

bool compare_announces_restore(const struct member_view *own,
                               const struct member_view *caller)
{
    return caller->is_opening && is_unused_restore(caller) &&
           own->idle_ms > caller->idle_ms;
}

enum comparison compare_members(const struct member_view *own,
                                const struct member_view *caller,
                                const struct compare_facts *facts)
{
    if (own->identity.restored_ms > IDENTITY_RESTORE_ABANDONED &&
        facts->unstarted_id != 0 && !has_joined(own, caller, facts)) {
        bool precedes = precedes_restore(own, caller, facts);

        if (precedes && caller->follows_restores)
            return may_admit(own, caller, facts) ? COMPARE_RESTORED
                                                 : COMPARE_TOO_EARLY;
        if (!precedes && is_unused_restore(own) && !is_unused_restore(caller))
            return may_seem_later(own, caller, facts) ? COMPARE_TOO_CLOSE
                                                      : COMPARE_OUTDATED;
    }
    if (facts->names_caller && outdates_restore(own, caller))
        return COMPARE_CALLER_OUTDATED;
    /* The URL in a forgotten --initial-cluster may have passed to an unrelated cluster. */
    if ((facts->names_caller || caller->lists_recipient) && own->has_leader &&
        caller->has_leader && is_other_cluster(own, caller))
        return COMPARE_SEPARATE;
    return own->follows_restores && own->idle_ms > 0 ? COMPARE_IDLE
                                                     : COMPARE_UNREMARKABLE;
}
