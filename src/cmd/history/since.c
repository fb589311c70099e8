/* Reads the value of --since. Beside the times of a restore point, it takes journalctl's short
 * forms, which it completes to such a time. */
#include "internal.h"

#include "chorad/backup.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define DATE_PATTERN "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]"
#define DATE_LEN 10
#define WEEK_MS (UINT64_C(7) * 24 * 60 * 60 * 1000)

/* Returns the text after a first word, or NULL if the text does not begin with that word. */
static const char *after_since_word(const char *text, const char *word)
{
    size_t len = strlen(word);

    if (strncasecmp(text, word, len) != 0 ||
        (text[len] != '\0' && text[len] != ' '))
        return NULL;
    return text + len + strspn(text + len, " ");
}

static bool starts_with_time_of_day(const char *text)
{
    return fnmatch("?([0-9])[0-9]:[0-9][0-9]*", text, FNM_EXTMATCH) == 0;
}

/* Writes the date in the zone that the rest of the text names. */
static void write_since_date(char date[DATE_LEN + 1], uint64_t now_ms,
                             int days_ago, const char *rest)
{
    time_t now = (time_t)(now_ms / 1000);
    struct tm tm = {0};

    tzset();
    if (fnmatch("*@(UTC|Z)", rest, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
        (void)gmtime_r(&now, &tm);
    else
        (void)localtime_r(&now, &tm);
    tm.tm_mday -= days_ago;
    (void)timegm(&tm);
    if (strftime(date, DATE_LEN + 1, "%Y-%m-%d", &tm) == 0)
        date[0] = '\0';
}

/* Adds today's date to a time of day, and midnight to a date. The caller frees the result. */
static char *complete_since(const char *text, uint64_t now_ms)
{
    const char *yesterday = after_since_word(text, "yesterday");
    const char *rest =
        yesterday != NULL ? yesterday : after_since_word(text, "today");
    char date[DATE_LEN + 1] = "";

    if (strcasecmp(text, "now") == 0)
        return mem_strdup("0s");
    if (starts_with_time_of_day(text))
        rest = text;
    if (rest != NULL) {
        write_since_date(date, now_ms, yesterday != NULL, rest);
    } else if (fnmatch(DATE_PATTERN "?( UTC)", text,
                       FNM_EXTMATCH | FNM_CASEFOLD) == 0) {
        memcpy(date, text, DATE_LEN);
        rest = text + DATE_LEN;
    } else {
        return mem_strdup(text);
    }
    return mem_printf("%s %s%s", date,
                      starts_with_time_of_day(rest) ? "" : "00:00", rest);
}

/* Returns whether the text has the form of a time, even of one that is still to come. */
static bool looks_like_since(const char *text, uint64_t now_ms)
{
    char *whole = complete_since(text, now_ms);
    struct errmsg msg = {""};
    uint64_t time_ms;
    int err = backup_time_parse(whole, now_ms + WEEK_MS, &time_ms, &msg);

    free(whole);
    return err == 0;
}

int history_parse_since(const char *text, uint64_t now_ms, uint64_t *since_ms,
                        struct errmsg *msg)
{
    char *whole = complete_since(text, now_ms);
    int err = backup_time_parse(whole, now_ms, since_ms, msg);

    free(whole);
    if (err < 0 && strstr(msg->text, "invalid time") != NULL)
        return err_set(
            msg, err,
            "invalid time \"%.60s\": use a local time such as "
            "2026-01-31, 2026-01-31T12:00, 12:00, today or yesterday, "
            "RFC 3339 such as 2026-01-31T12:00:00Z, or an age such as "
            "15m, 7d or \"2 hours ago\"",
            text);
    return err;
}

bool history_key_continues_since(const char *since, const char *key)
{
    static const char words[] = "@([ap]m|today|yesterday|GMT|BST|[CEW]E?(S)T|"
                                "MSK|[IJK]ST|[ECMP][SD]T|AE[SD]T)";

    return fnmatch("*[0-9]:[0-9][0-9]", since, 0) == 0 &&
           fnmatch(words, key, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* Returns the value followed by the words, if that is a time, or else NULL. */
static char *join_since_words(const char *since, char *const *words, int n,
                              uint64_t now_ms)
{
    struct buf joined = {0};

    buf_printf(&joined, "%s", since);
    for (int i = 0; i < n; i++)
        buf_printf(&joined, " %s", words[i]);
    buf_append(&joined, "", 1);
    if (n > 0 && looks_like_since((char *)joined.data, now_ms))
        return (char *)joined.data;
    buf_close(&joined);
    return NULL;
}

/* The parser does not keep the order of flags and arguments, so the key may be the first or the
 * last argument. A single argument that is an age by itself, such as "5m", is a key. */
char *history_join_since(const char *since, char ***args, int *n_args,
                         uint64_t now_ms)
{
    int n = *n_args;
    struct errmsg msg = {""};
    uint64_t time_ms;
    char *joined;

    if (n == 0 ||
        (n == 1 && backup_time_parse(**args, now_ms, &time_ms, &msg) == 0))
        return mem_strdup(since);
    joined = join_since_words(since, *args, n, now_ms);
    if (joined != NULL) {
        *n_args = 0;
        return joined;
    }
    joined = join_since_words(since, *args + 1, n - 1, now_ms);
    if (joined == NULL) {
        joined = join_since_words(since, *args, n - 1, now_ms);
        *args += joined != NULL ? n - 1 : 0;
    }
    if (joined == NULL)
        return mem_strdup(since);
    *n_args = 1;
    return joined;
}
