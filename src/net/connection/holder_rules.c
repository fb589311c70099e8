/* Implements the rules for holders and newcomers. */
#include "holder_rules.h"

#include "chorad/base/units.h"

/* Up to three equal holders reach the first share, and an even spread over four does not. */
#define DOMINANT_PERCENT 30
#define OUTLIER_PERCENT 10
#define MONOPOLY_PERCENT 90
/* An agent connects to every member, but renews its lease at only one. */
#define FLEET_RENEWING_PERCENT 10
/* A small holder keeps a connection that it uses now and then, but not an abandoned one. */
#define SMALL_HOLDER_IDLE_NS NS_PER_MIN
/* A client that reconnects at once is refused at most this often. */
#define NEWCOMER_AGE_MIN_NS (500 * NS_PER_MS)
/* Time for a few short calls, even after a long wait in the backlog. */
#define NEWCOMER_SERVED_MIN_NS (250 * NS_PER_MS)
#define NEWCOMER_SERVED_MAX_NS (10 * NS_PER_S)
/* Half of the dial timeout of etcdctl and of chorad's commands. */
#define NEWCOMER_OVERDUE_NS NS_PER_S

/* An outlier has twice as many places as the holder of an average other connection. That average
 * is by connection, so a few single clients do not make an outlier of one of several proxies. */
static bool has_by_far_the_most(const struct place_counts *counts)
{
    uint64_t largest = counts->largest;
    uint64_t all = counts->all;

    if (largest < HOLDER_PLACES_MIN)
        return false;
    if (100 * largest >= DOMINANT_PERCENT * all)
        return true;
    return 100 * largest >= OUTLIER_PERCENT * all &&
           largest * (all - largest) >=
               2 * (counts->squares - largest * largest);
}

/* The gap between a small holder and the largest keeps two holders from taking one place from
 * each other in turn. */
enum holder_rank holder_rank_of(const struct place_counts *counts,
                                size_t places)
{
    if (!has_by_far_the_most(counts))
        return HOLDER_EVEN;
    if (places >= counts->largest)
        return HOLDER_LARGEST;
    return 3 * places > 2 * counts->largest ? HOLDER_LARGE : HOLDER_SMALL;
}

bool holder_is_large(enum holder_rank rank)
{
    return rank == HOLDER_LARGE || rank == HOLDER_LARGEST;
}

bool largest_holder_is_established(const struct place_counts *counts)
{
    if (100 * counts->largest_renewing <=
            FLEET_RENEWING_PERCENT * counts->largest ||
        100 * counts->largest >= MONOPOLY_PERCENT * counts->all)
        return false;
    return counts->largest_opened_ms / counts->largest <
           (counts->all_opened_ms - counts->largest_opened_ms) /
               (counts->all - counts->largest);
}

bool holder_loses_idle(const struct place_counts *counts, enum holder_rank rank,
                       uint64_t idle_ns)
{
    return rank != HOLDER_SMALL || idle_ns >= SMALL_HOLDER_IDLE_NS ||
           largest_holder_is_established(counts);
}

/* The client of a displaced connection may not get a new one, and would then lose its leases and
 * its locks. */
bool holder_loses_active(const struct place_counts *counts,
                         enum holder_rank rank, bool renews_leases)
{
    return rank == HOLDER_LARGEST &&
           !(renews_leases && largest_holder_is_established(counts));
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
