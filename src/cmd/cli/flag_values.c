/* Converts the text of a flag into its value. */
#include "cmd/flags.h"

#include "chorad/base/check.h"
#include "chorad/base/duration.h"
#include "chorad/base/size.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

bool flags_parse_number(const char *text, uint64_t *out)
{
    char *end;

    errno = 0;
    *out = strtoull(text, &end, 10);
    return errno == 0 && *text >= '0' && *text <= '9' && *end == '\0';
}

int flags_read_duration(const char *flag, const char *text, int64_t min_ns,
                        int64_t *ns, struct errmsg *msg)
{
    if (duration_parse_days(text, ns) == 0 && *ns >= min_ns)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "invalid value \"%.40s\" for %s: expected a %sduration such "
                   "as " DURATION_EXAMPLES ", up to 290 years",
                   text, flag, min_ns > 0 ? "positive " : "");
}

int flags_read_limit(const char *text, uint64_t *bytes, struct errmsg *msg)
{
    char *advice;

    if ((flags_parse_number(text, bytes) && *bytes <= INT64_MAX) ||
        size_parse(text, bytes) == 0)
        return 0;
    advice = size_advice(text, "bytes");
    (void)err_set(msg, ERR_INVALID, "invalid size \"%.40s\". %s", text, advice);
    free(advice);
    return ERR_INVALID;
}

/* Accepts the spellings of Go's strconv.ParseBool, as the server does. */
static bool take_bool(const char *text, bool *out)
{
    static const char *const words[] = {"1",    "t",     "T",     "true",
                                        "True", "TRUE",  "0",     "f",
                                        "F",    "false", "False", "FALSE"};

    *out = strspn(text, "1tT") > 0;
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (strcmp(text, words[i]) == 0)
            return true;
    return false;
}

static bool take_list_item(const char *text, struct flag_list *list)
{
    if (list->count == FLAG_LIST_MAX)
        return false;
    list->items[list->count++] = text;
    return true;
}

bool flag_store(const struct flag *flag, void *options, struct flag_text value)
{
    void *field = (char *)options + flag->at;

    switch (flag->type) {
    case FLAG_IS_TEXT:
        *(const char **)field = value.text;
        return true;
    case FLAG_IS_TEXT_WITH_ORIGIN:
        *(struct flag_text *)field = value;
        return true;
    case FLAG_IS_LIST:
        return take_list_item(value.text, field);
    case FLAG_IS_BOOL:
        return take_bool(value.text, field);
    case FLAG_IS_NUMBER:
        return flags_parse_number(value.text, field) &&
               (!flag->is_positive || *(uint64_t *)field > 0);
    default:
        CHECK(flag->type == FLAG_IS_IGNORED);
        return true;
    }
}
