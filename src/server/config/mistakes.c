/* Detects likely typing mistakes in the values of settings. */
#include "mistakes.h"

#include <string.h>

static bool has_at_edge(const char *value, const char *const *marks)
{
    size_t len = strlen(value);

    for (; *marks != NULL; marks++) {
        size_t n = strlen(*marks);

        if (n <= len && (memcmp(value, *marks, n) == 0 ||
                         memcmp(value + len - n, *marks, n) == 0))
            return true;
    }
    return false;
}

static const char *describe_mistake(const char *value)
{
    static const char *const quotes[] = {"\"",     "'",      "\u2018", "\u2019",
                                         "\u201c", "\u201d", NULL};
    static const char *const blanks[] = {" ",      "\t",     "\n", "\u00a0",
                                         "\u200b", "\ufeff", NULL};

    if (strchr(value, '\r') != NULL)
        return "a carriage return (save the file with Unix line endings)";
    if (has_at_edge(value, quotes))
        return "surrounding quotes";
    if (has_at_edge(value, blanks))
        return "leading or trailing whitespace";
    if (strstr(value, " #") != NULL || strstr(value, "\t#") != NULL)
        return "a trailing comment";
    return NULL;
}

void mistake_check_value(struct config *config, const char *kind,
                         const char *name, const char *value)
{
    const char *mistake = describe_mistake(value);

    if (mistake != NULL)
        config_warn(
            config, "value contains characters that are probably unintended",
            kind, name, "The value is used exactly as given, including %s.",
            mistake);
}
