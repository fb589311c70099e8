/* Formats a time as RFC 3339 text in UTC. */
#include "chorad/base/clock.h"

#include <time.h>

const char *utc_format(char out[UTC_TEXT_SIZE], int64_t time_s)
{
    time_t time = (time_t)time_s;
    struct tm tm;

    if (gmtime_r(&time, &tm) == NULL ||
        strftime(out, UTC_TEXT_SIZE, "%Y-%m-%dT%H:%M:%SZ", &tm) == 0)
        return "never";
    return out;
}
