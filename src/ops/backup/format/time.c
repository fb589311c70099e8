/* Formats and parses the times of restore points. */
#include "chorad/backup.h"

#include "chorad/base/duration.h"
#include "chorad/base/units.h"
#include <ctype.h>
#include <stdio.h>
#include <time.h>

struct backup_name backup_time_text(uint64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct backup_name out;
    struct tm tm = {0};
    size_t len;

    (void)gmtime_r(&seconds, &tm);
    len = strftime(out.text, sizeof(out.text), "%Y-%m-%dT%H:%M:%S", &tm);
    (void)snprintf(out.text + len, sizeof(out.text) - len, ".%03uZ",
                   (unsigned)(time_ms % 1000));
    return out;
}

/* Drops the digits after the milliseconds. */
static const char *take_fraction(const char *at, int64_t *ms)
{
    int scale = 100;

    if (at[0] != '.' || !isdigit((unsigned char)at[1]))
        return at;
    for (at++; isdigit((unsigned char)*at); at++, scale /= 10)
        *ms += (int64_t)(*at - '0') * scale;
    return at;
}

static bool parse_rfc3339(const char *text, int64_t *ms)
{
    struct tm tm = {0};
    struct tm zone = {0};
    const char *at = strptime(text, "%Y-%m-%d", &tm);
    int day = tm.tm_mday;

    if (at == NULL || (*at != 'T' && *at != 't' && *at != ' '))
        return false;
    at = strptime(at + 1, "%H:%M:%S", &tm);
    if (at == NULL)
        return false;
    *ms = (int64_t)timegm(&tm) * 1000;
    at = take_fraction(at, ms);
    at = *at == 'z' ? at + 1 : strptime(at, "%z", &zone);
    *ms -= zone.tm_gmtoff * 1000;
    /* timegm turns 30 February into a day of March. */
    return at != NULL && *at == '\0' && tm.tm_mday == day;
}

int backup_time_parse(const char *text, uint64_t now_ms, uint64_t *time_ms,
                      struct errmsg *msg)
{
    int64_t ms = 0;
    int64_t ns;

    if (text[0] == '-' && duration_parse(text, &ns) == 0)
        ms = (int64_t)now_ms + ns / (int64_t)NS_PER_MS;
    else if (!parse_rfc3339(text, &ms))
        return err_set(msg, ERR_INVALID,
                       "invalid time \"%.60s\": use RFC 3339 with a time zone, "
                       "such as 2026-01-31T12:00:00Z, or a duration before "
                       "now, such as -15m",
                       text);
    *time_ms = ms < 0 ? 0 : (uint64_t)ms;
    if (*time_ms > now_ms)
        return err_set(msg, ERR_INVALID,
                       "%.60s is in the future (it is now %s): check the time "
                       "zone",
                       text, backup_time_text(now_ms).text);
    return 0;
}
