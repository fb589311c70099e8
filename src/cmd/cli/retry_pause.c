/* Pauses between the attempts of a command, and reports each new reason once. */
#include "cmd/cli.h"

#include "chorad/base/units.h"

#include <string.h>
#include <time.h>

#define ATTEMPT_PAUSE_NS (500 * NS_PER_MS)

void retry_pause(const char *prefix, const struct errmsg *reason,
                 struct errmsg *reported)
{
    if (strcmp(reason->text, reported->text) != 0)
        (void)fprintf(stderr, "%s%s\n", prefix, reason->text);
    *reported = *reason;
    (void)nanosleep(&(struct timespec){.tv_nsec = ATTEMPT_PAUSE_NS}, NULL);
}
