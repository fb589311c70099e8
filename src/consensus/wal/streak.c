/* Single writes, one right after the other. */
#include "streak.h"

#include "chorad/base/units.h"

#define LENGTH_MIN 8
/* A thread that sleeps takes the processor from a busy program when it is woken;
 * one that has given way waits for the end of that program's slice. So much of
 * the time may be lost by finding that out. */
#define BUSY_NS NS_PER_MS
#define LOST_PART 32

void streak_note(struct streak *streak, size_t entries, uint64_t gap_ns)
{
    if (entries != 1 || gap_ns > STREAK_GAP_NS)
        streak->length = 0;
    else if (streak->length < LENGTH_MIN)
        streak->length++;
}

void streak_note_away(struct streak *streak, uint64_t away_ns, uint64_t now_ns)
{
    if (away_ns > BUSY_NS)
        streak->not_before_ns = now_ns + LOST_PART * away_ns;
}

bool streak_goes_on(const struct streak *streak, uint64_t now_ns)
{
    return streak->length == LENGTH_MIN && now_ns >= streak->not_before_ns;
}
