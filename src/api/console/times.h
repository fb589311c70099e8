/* Maps revisions to timestamps. It keeps the store's revision for each
 * second since startup, for at most 24 hours. Thread-safe. */
#ifndef CHORAD_CONSOLE_TIMES_H
#define CHORAD_CONSOLE_TIMES_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define TIMES_SECONDS 86400

struct times {
    /* The revisions up to this one may have come in a snapshot, and then have only its time. */
    _Atomic int64_t installed_rev;

    pthread_mutex_t lock;        /* guards the fields below */
    int64_t start_ms;            /* of second 0; since 1970 */
    uint64_t n;                  /* seconds so far */
    int64_t revs[TIMES_SECONDS]; /* at the end of second i, at i % SECONDS */
};

/* Creates the table, starting with revision `rev` at the Unix time `now_ms`. */
struct times *times_new(int64_t now_ms, int64_t rev);
void times_free(struct times *times);

/* Records the current revision; call it once a second. `elapsed_s` is the whole
 * seconds since times_new, by a monotonic clock. Missed seconds are filled in. */
void times_add(struct times *times, uint64_t elapsed_s, int64_t rev);

/* times_of_rev finds the end of the second in which `rev` was created. times_rev_at
 * finds the revision that was current at `ms`. Both return false if it is unknown.
 * For a revision after the last recorded one, times_of_rev still sets the next second. */
bool times_of_rev(struct times *times, int64_t rev, int64_t *ms);
bool times_rev_at(struct times *times, int64_t ms, int64_t *rev);
/* Returns the oldest recorded time and its revision. */
void times_oldest(struct times *times, int64_t *ms, int64_t *rev);

#endif
