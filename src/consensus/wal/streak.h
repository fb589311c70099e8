/* Whether the log's thread polls for its next job instead of going to sleep.
 * Pure.
 *
 * One client that writes as soon as it has its last answer has the member fall
 * asleep and wake up for each write, and a processor that sleeps takes long to
 * wake up. Polling is for that client alone: where writes come seldom it would be
 * in vain, and where they come together the processors have better things to do. */
#ifndef CHORAD_WAL_STREAK_H
#define CHORAD_WAL_STREAK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* An answer's way to a client nearby, and its next write's way back. */
#define STREAK_GAP_NS UINT64_C(300000)

/* Zeros to begin with. */
struct streak {
    unsigned length;
    uint64_t not_before_ns;
};

/* So many entries have come, that long after those before were done. */
void streak_note(struct streak *streak, size_t entries, uint64_t gap_ns);
/* Polling, the thread has left its processor to others for that long. */
void streak_note_away(struct streak *streak, uint64_t away_ns, uint64_t now_ns);
/* True: polling for STREAK_GAP_NS will most likely find a job. */
bool streak_goes_on(const struct streak *streak, uint64_t now_ns);

#endif
