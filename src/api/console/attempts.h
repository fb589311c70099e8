/* Delays logins after failures by 1, 2, 4 ... 64 seconds, for each pair of
 * user and address. Thread-safe. */
#ifndef CHORAD_CONSOLE_ATTEMPTS_H
#define CHORAD_CONSOLE_ATTEMPTS_H

#include "chorad/base/mem.h"

#include <stdint.h>

/* The number of tracked pairs. A new pair evicts the one whose delay ends first. */
#define ATTEMPTS_MAX 512

struct attempts;

struct attempts *attempts_new(void);
void attempts_free(struct attempts *attempts);

/* Returns the seconds to wait, or 0 if the login may proceed; attempts_end must then
 * follow. After a failure, a pair gets one attempt at a time: the next is delayed as
 * if this one had failed. */
unsigned attempts_begin(struct attempts *attempts, const char *address,
                        struct bytes user, uint64_t now_ns);

enum attempt_end {
    ATTEMPT_LEFT, /* abandoned, or failed for another reason */
    ATTEMPT_FAILED,
    ATTEMPT_DONE
};
void attempts_end(struct attempts *attempts, const char *address,
                  struct bytes user, uint64_t now_ns, enum attempt_end end);

#endif
