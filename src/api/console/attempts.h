/* Delays logins after failures by 1, 2, 4 ... 64 seconds, for each pair of
 * user and address. Thread-safe. */
#ifndef CHORAD_CONSOLE_ATTEMPTS_H
#define CHORAD_CONSOLE_ATTEMPTS_H

#include "chorad/base/mem.h"

#include <stdint.h>

/* Those that are remembered; a new one takes the place of who is the first that
 * may try again. */
#define ATTEMPTS_MAX 512

struct attempts;

struct attempts *attempts_new(void);
void attempts_free(struct attempts *attempts);

/* 0: they may try now, and attempts_end follows. Who has failed before has one
 * try at a time: the next waits as if this one had failed. Else the seconds they
 * have to wait. */
unsigned attempts_begin(struct attempts *attempts, const char *address,
                        struct bytes user, uint64_t now_ns);

enum attempt_end {
    ATTEMPT_LEFT, /* without an answer */
    ATTEMPT_FAILED,
    ATTEMPT_DONE
};
void attempts_end(struct attempts *attempts, const char *address,
                  struct bytes user, uint64_t now_ns, enum attempt_end end);

#endif
