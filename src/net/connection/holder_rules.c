/* Implements the rules for holders and newcomers. */
#include "holder_rules.h"

#include "chorad/base/units.h"

/* Up to three equal holders reach the first share, and an even spread over four does not. */
#define DOMINANT_PERCENT 30
#define OUTLIER_PERCENT 10
/* A task makes one burst of calls to open its session, and another to close it. An agent makes a
 * third. Calls belong to different bursts if they are this far apart. */
#define CALL_GAP_MIN_NS (3 * NS_PER_S)
/* An agent connects to every member, but renews its lease at only one. */
#define FLEET_AGENT_PERCENT 10
/* A holder keeps a connection that it uses now and then, but not an abandoned one. */
#define ABANDONED_NS NS_PER_MIN
/* A client that reconnects at once is refused at most this often. */
#define NEWCOMER_AGE_MIN_NS (500 * NS_PER_MS)
/* Time for a few short calls, even after a long wait in the backlog. */
#define NEWCOMER_SERVED_MIN_NS (250 * NS_PER_MS)
#define NEWCOMER_SERVED_MAX_NS (10 * NS_PER_S)
/* Half of the dial timeout of etcdctl and of chorad's commands. */
#define NEWCOMER_OVERDUE_NS NS_PER_S

static bool is_later_burst(uint64_t earlier_ns, uint64_t call_ns)
{
    return earlier_ns != 0 && call_ns >= earlier_ns + CALL_GAP_MIN_NS;
}

void call_times_add(struct call_times *calls, uint64_t now_ns)
{
    if (calls->first_late_ns == 0 &&
        is_later_burst(calls->first_renewal_ns, now_ns))
        calls->first_late_ns = now_ns;
    calls->last_ns = now_ns;
}

bool connection_is_agents(const struct call_times *calls, uint64_t now_ns)
{
    return is_later_burst(calls->first_late_ns, calls->last_ns) &&
           now_ns <= calls->last_ns + ABANDONED_NS;
}

bool holder_is_fleet(size_t places, size_t agents)
{
    return 100 * agents > FLEET_AGENT_PERCENT * places;
}

/* Beside a fleet, arrivals take places beyond the limit. If those could make another holder the
 * largest, it would lose them again, over and over. A fleet also wins a tie. */
size_t holder_weight(size_t places, size_t agents, size_t excess)
{
    return holder_is_fleet(places, agents) ? 2 * (places + excess) + 1
                                           : 2 * places;
}

/* An outlier has twice as many places as the holder of an average other connection. That average
 * is by connection, so a few single clients do not make an outlier of one of several proxies. */
static bool largest_is_far_ahead(const struct place_counts *counts)
{
    uint64_t largest = counts->largest;
    uint64_t all = counts->all;

    if (largest < HOLDER_PLACES_MIN || 100 * largest < OUTLIER_PERCENT * all)
        return false;
    return 100 * largest >= DOMINANT_PERCENT * all ||
           largest * (all - largest) >=
               2 * (counts->squares - largest * largest);
}

/* The gap between a small holder and the largest keeps two holders from taking one place from
 * each other in turn. The gap is wider if the largest may be a fleet that only renews its leases. */
enum holder_rank holder_rank_of(const struct place_counts *counts,
                                size_t places)
{
    if (!largest_is_far_ahead(counts) ||
        holder_is_fleet(counts->largest, counts->largest_agents))
        return HOLDER_EVEN;
    if (places >= counts->largest)
        return HOLDER_LARGEST;
    if (holder_is_fleet(counts->largest, counts->largest_renewing))
        return 4 * places > counts->largest ? HOLDER_LARGE : HOLDER_SMALL;
    return 3 * places > 2 * counts->largest ? HOLDER_LARGE : HOLDER_SMALL;
}

bool holder_is_large(enum holder_rank rank)
{
    return rank == HOLDER_LARGE || rank == HOLDER_LARGEST;
}

/* A client with a session may leave its connections to the other members idle for hours, and
 * needs them when its own member stops. Beside a fleet, only the likeliest leaker therefore loses
 * established connections: the largest other holder, if it has hardly any sessions. */
bool holder_loses_idle(const struct place_counts *counts,
                       const struct idle_facts *facts)
{
    if (!largest_is_far_ahead(counts))
        return true;
    if (!holder_is_fleet(counts->largest, counts->largest_agents))
        return facts->idle_ns >= ABANDONED_NS ||
               facts->places >= counts->largest;
    return !facts->is_established ||
           (facts->places >= HOLDER_PLACES_MIN &&
            facts->places >= counts->largest_non_fleet &&
            !holder_is_fleet(facts->places, facts->renewing));
}

/* A stream may never end, but its client resumes it. A unary call gets time to complete. */
static bool is_due_for_refusal(const struct newcomer_facts *facts)
{
    return facts->queued_ns + facts->served_ns >= NEWCOMER_AGE_MIN_NS &&
           (facts->has_stream ||
            (facts->is_idle && facts->served_ns >= NEWCOMER_SERVED_MIN_NS));
}

enum newcomer_step newcomer_next_step(const struct newcomer_facts *facts)
{
    if (facts->rank == HOLDER_EVEN ||
        (facts->rank == HOLDER_SMALL && facts->is_identified))
        return NEWCOMER_PLACED;
    if (facts->served_ns >= NEWCOMER_SERVED_MAX_NS ||
        (holder_is_large(facts->rank) && is_due_for_refusal(facts)))
        return NEWCOMER_REFUSED;
    return NEWCOMER_WAITS;
}

bool newcomer_is_overdue(uint64_t queued_ns)
{
    return queued_ns >= NEWCOMER_OVERDUE_NS;
}
