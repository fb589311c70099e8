/* Records the store's revision once a second, and looks up revisions and
 * times. */
#include "times.h"

#include "chorad/base/check.h"
#include "chorad/base/mem.h"

#include <stdlib.h>

struct times *times_new(int64_t now_ms, int64_t rev)
{
    struct times *times = mem_zalloc(sizeof(*times));

    CHECK(pthread_mutex_init(&times->lock, NULL) == 0);
    times->start_ms = now_ms;
    times->revs[0] = rev;
    times->n = 1;
    return times;
}

void times_free(struct times *times)
{
    if (times == NULL)
        return;
    (void)pthread_mutex_destroy(&times->lock);
    free(times);
}

void times_add(struct times *times, uint64_t elapsed_s, int64_t rev)
{
    pthread_mutex_lock(&times->lock);
    /* After a suspend longer than the table, skip the seconds that would be
     * overwritten. */
    if (elapsed_s >= times->n + TIMES_SECONDS)
        times->n = elapsed_s - TIMES_SECONDS + 1;
    for (; times->n <= elapsed_s; times->n++)
        times->revs[times->n % TIMES_SECONDS] = rev;
    pthread_mutex_unlock(&times->lock);
}

/* ---- with the lock held ---- */

static uint64_t first_second(const struct times *times)
{
    return times->n > TIMES_SECONDS ? times->n - TIMES_SECONDS : 0;
}

static int64_t rev_of(const struct times *times, uint64_t second)
{
    return times->revs[second % TIMES_SECONDS];
}

static int64_t ms_of_second(const struct times *times, uint64_t second)
{
    return times->start_ms + (int64_t)second * 1000;
}

/* ---- queries ---- */

bool times_of_rev(struct times *times, int64_t rev, int64_t *ms)
{
    uint64_t lo;
    uint64_t hi;
    bool known;

    pthread_mutex_lock(&times->lock);
    lo = first_second(times);
    hi = times->n;
    /* The time is unknown for a revision that existed at the first recorded
     * second, or was created after the last. */
    known = rev > rev_of(times, lo) && rev <= rev_of(times, hi - 1);
    while (lo < hi) {
        uint64_t mid = lo + (hi - lo) / 2;

        if (rev_of(times, mid) < rev)
            lo = mid + 1;
        else
            hi = mid;
    }
    *ms = ms_of_second(times, lo);
    pthread_mutex_unlock(&times->lock);
    return known;
}

bool times_rev_at(struct times *times, int64_t ms, int64_t *rev)
{
    uint64_t second;
    bool known;

    pthread_mutex_lock(&times->lock);
    known = ms >= ms_of_second(times, first_second(times));
    second = known ? (uint64_t)(ms - times->start_ms) / 1000 : 0;
    if (second >= times->n)
        second = times->n - 1;
    *rev = rev_of(times, second);
    pthread_mutex_unlock(&times->lock);
    return known;
}

void times_oldest(struct times *times, int64_t *ms, int64_t *rev)
{
    pthread_mutex_lock(&times->lock);
    *ms = ms_of_second(times, first_second(times));
    *rev = rev_of(times, first_second(times));
    pthread_mutex_unlock(&times->lock);
}
