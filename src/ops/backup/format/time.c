/* Formats and parses the times of restore points. */
#include "chorad/backup.h"

#include "chorad/base/duration.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"
#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define DAY_S ((time_t)24 * 60 * 60)
#define ZONE_FILE_MAX ((size_t)1 << 20)
/* Matches a POSIX TZ rule: a zone name of three or more letters, or a name in
 * angle brackets, followed by an offset. */
#define POSIX_RULE "@([A-Za-z][A-Za-z]+([A-Za-z])|<*>)?([-+])[0-9]*"

static struct backup_name format_time(const struct tm *tm, uint64_t time_ms,
                                      const char *zone)
{
    struct backup_name out;
    size_t len = strftime(out.text, sizeof(out.text), "%Y-%m-%dT%H:%M:%S", tm);

    (void)snprintf(out.text + len, sizeof(out.text) - len, ".%03u%s",
                   (unsigned)(time_ms % 1000), zone);
    return out;
}

struct backup_name backup_time_text(uint64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm tm = {0};

    (void)gmtime_r(&seconds, &tm);
    return format_time(&tm, time_ms, "Z");
}

static struct tm local_time_at(time_t seconds)
{
    struct tm tm = {0};

    tzset();
    (void)localtime_r(&seconds, &tm);
    return tm;
}

struct backup_name backup_local_time_text(uint64_t time_ms)
{
    struct tm tm = local_time_at((time_t)(time_ms / 1000));
    char zone[32];

    if (strftime(zone, sizeof(zone), "%z (%Z)", &tm) == 0)
        zone[0] = '\0';
    return format_time(&tm, time_ms, zone);
}

/* ---- durations ---- */

/* Reads "-15m", "15m" or "15 minutes ago" as a negative duration. */
static bool parse_age(const char *text, int64_t *ns)
{
    bool has_sign = text[0] == '-';
    const char *at = text + has_sign;

    if (has_sign && duration_parse(text, ns) == 0)
        return true;
    *ns = 0;
    do
        at = duration_add_term(at, ns);
    while (at != NULL && *at != '\0' &&
           (has_sign || strcasecmp(at, "ago") != 0));
    *ns = -*ns;
    return at != NULL;
}

/* ---- dates ---- */

/* Adds a fraction of a second, if there is one, to `*ms`. Ignores the digits
 * after the milliseconds. */
static const char *take_fraction(const char *at, int64_t *ms)
{
    int scale = 100;

    if (at[0] != '.' || !isdigit((unsigned char)at[1]))
        return at;
    for (at++; isdigit((unsigned char)*at); at++, scale /= 10)
        *ms += (int64_t)(*at - '0') * scale;
    return at;
}

/* Reads a date and a time of day as if they were in UTC. */
static const char *take_clock_time(const char *text, int64_t *ms)
{
    struct tm tm = {0};
    const char *at = strptime(text, "%Y-%m-%d", &tm);
    int day = tm.tm_mday;

    /* Refuse a year of fewer than four digits, which %Y accepts. */
    if (at == NULL || tm.tm_year + 1900 < 1000 ||
        (*at != 'T' && *at != 't' && *at != ' '))
        return NULL;
    at = strptime(at + 1, "%H:%M", &tm);
    *ms = 0;
    if (at != NULL && *at == ':') {
        at = strptime(at + 1, "%S", &tm);
        at = at != NULL ? take_fraction(at, ms) : NULL;
    }
    *ms += (int64_t)timegm(&tm) * 1000;
    /* Refuse a day that does not exist: timegm moves 30 February into March. */
    return tm.tm_mday == day ? at : NULL;
}

static bool subtract_zone(const char *at, int64_t *ms)
{
    struct tm zone = {0};

    if (strcasecmp(at + strspn(at, " "), "UTC") == 0)
        return true;
    at = *at == 'z' ? at + 1 : strptime(at, "%z", &zone);
    *ms -= zone.tm_gmtoff * 1000;
    return at != NULL && *at == '\0';
}

/* The C library silently uses UTC unless `zone` is a POSIX rule, such as CET-1, or names
 * a zone file. */
static bool zone_is_loadable(const char *zone)
{
    const char *folder = getenv("TZDIR");
    struct buf file = {0};
    char *path;
    bool loadable;

    if (zone[0] == '\0' || strcmp(zone, "UTC") == 0 ||
        strcmp(zone, "Etc/UTC") == 0 ||
        fnmatch(POSIX_RULE, zone, FNM_EXTMATCH) == 0)
        return true;
    if (folder == NULL || folder[0] == '\0')
        folder = "/usr/share/zoneinfo";
    path = mem_printf("%s/%s", zone[0] == '/' ? "" : folder, zone);
    loadable = file_read(path, ZONE_FILE_MAX, &file, NULL) == 0 &&
               file.len > 4 && memcmp(file.data, "TZif", 4) == 0;
    buf_close(&file);
    free(path);
    return loadable;
}

/* Converts `*ms` from local time to UTC. mktime would guess for a time that a
 * change of the UTC offset repeats or skips. To detect such a time, this
 * function tries the offsets of the day before and the day after. */
static int subtract_local_zone(const char *text, int64_t *ms,
                               struct errmsg *msg)
{
    time_t clock = (time_t)(*ms / 1000);
    struct tm sides[2] = {local_time_at(clock - DAY_S),
                          local_time_at(clock + DAY_S)};
    char offsets[2][8];
    bool fits[2];
    const char *zone = getenv("TZ");

    if (zone != NULL && !zone_is_loadable(zone + (zone[0] == ':')))
        return err_set(msg, ERR_INVALID,
                       "cannot load the time zone TZ=%.60s for the local time "
                       "%.60s: add an offset such as +01:00 or UTC, or correct "
                       "TZ and install tzdata",
                       zone, text);
    for (int i = 0; i < 2; i++) {
        long offset = sides[i].tm_gmtoff;

        fits[i] = local_time_at(clock - offset).tm_gmtoff == offset;
        (void)strftime(offsets[i], sizeof(offsets[i]), "%z", &sides[i]);
    }
    if (fits[0] == fits[1] && sides[0].tm_gmtoff != sides[1].tm_gmtoff)
        return err_set(msg, ERR_INVALID,
                       "the local time %.60s %s because of a daylight-saving "
                       "change: append the zone, which is %s before the "
                       "change and %s after it",
                       text, fits[0] ? "occurs twice" : "does not exist",
                       offsets[0], offsets[1]);
    *ms -= sides[fits[0] ? 0 : 1].tm_gmtoff * 1000;
    return 0;
}

int backup_time_parse(const char *text, uint64_t now_ms, uint64_t *time_ms,
                      struct errmsg *msg)
{
    int64_t ms = 0;
    const char *zone = take_clock_time(text, &ms);
    int64_t ns;
    int err = 0;

    if (parse_age(text, &ns))
        ms = (int64_t)now_ms + ns / (int64_t)NS_PER_MS;
    else if (zone != NULL && *zone == '\0')
        err = subtract_local_zone(text, &ms, msg);
    else if (zone == NULL || !subtract_zone(zone, &ms))
        err = err_set(msg, ERR_INVALID,
                      "invalid time \"%.60s\": use a local time such as "
                      "2026-01-31T12:00, RFC 3339 such as "
                      "2026-01-31T12:00:00Z, or an age such as 15m, 7d or "
                      "\"2 hours ago\"",
                      text);
    if (err < 0)
        return err;
    *time_ms = ms < 0 ? 0 : (uint64_t)ms;
    if (*time_ms > now_ms)
        return err_set(msg, ERR_INVALID,
                       "%.60s is in the future (it is now %s): check the time "
                       "zone",
                       text, backup_local_time_text(now_ms).text);
    return 0;
}
