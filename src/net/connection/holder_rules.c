/* Implements the rules for holders and newcomers. */
#include "holder_rules.h"

#include "chorad/base/units.h"

/* Up to three equal holders reach the first share, and an even spread over four does not. */
#define DOMINANT_PERCENT 30
#define OUTLIER_PERCENT 10
/* The calls of a task that has just opened its session do not count. */
#define AGENT_AGE_MIN_NS (3 * NS_PER_S)
#define AGENT_SILENCE_MAX_NS NS_PER_MIN
/* An agent connects to every member, but renews its lease at only one. */
#define FLEET_AGENT_PERCENT 10
/* A small holder keeps a connection that it uses now and then, but not an abandoned one. */
#define SMALL_HOLDER_IDLE_NS NS_PER_MIN
/* A client that reconnects at once is refused at most this often. */
#define NEWCOMER_AGE_MIN_NS (500 * NS_PER_MS)
/* Time for a few short calls, even after a long wait in the backlog. */
#define NEWCOMER_SERVED_MIN_NS (250 * NS_PER_MS)
#define NEWCOMER_SERVED_MAX_NS (10 * NS_PER_S)
/* Half of the dial timeout of etcdctl and of chorad's commands. */
#define NEWCOMER_OVERDUE_NS NS_PER_S

bool connection_is_agents(uint64_t first_renewal_ns, uint64_t last_call_ns,
                          uint64_t now_ns)
{
    return last_call_ns >= first_renewal_ns + AGENT_AGE_MIN_NS &&
           now_ns <= last_call_ns + AGENT_SILENCE_MAX_NS;
}

bool holder_is_fleet(size_t places, size_t agents)
{
    return 100 * agents > FLEET_AGENT_PERCENT * places;
}

/* An outlier has twice as many places as the holder of an average other connection. That average
 * is by connection, so a few single clients do not make an outlier of one of several proxies. */
static bool has_by_far_the_most(const struct place_counts *counts)
{
    uint64_t largest = counts->largest;
    uint64_t all = counts->all;

    if (largest < HOLDER_PLACES_MIN || 100 * largest < OUTLIER_PERCENT * all ||
        holder_is_fleet(largest, counts->largest_agents))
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
    if (!has_by_far_the_most(counts))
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

bool holder_loses_idle(enum holder_rank rank, uint64_t idle_ns)
{
    return rank != HOLDER_SMALL || idle_ns >= SMALL_HOLDER_IDLE_NS;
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
