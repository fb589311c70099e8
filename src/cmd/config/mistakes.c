/* Detects likely typing mistakes in the names and values of settings. */
#include "mistakes.h"

#include <ctype.h>
#include <string.h>

/* Longer than the name of any setting. */
#define NAME_MAX_BYTES 80

static int fold_name_char(char c)
{
    return c == '_' ? '-' : tolower((unsigned char)c);
}

size_t mistake_distance(const char *typed, const char *name, size_t len)
{
    size_t typed_len = strnlen(typed, NAME_MAX_BYTES + 1);
    size_t row[NAME_MAX_BYTES + 1] = {0};

    if (typed_len > NAME_MAX_BYTES || len > NAME_MAX_BYTES)
        return MISTAKE_UNRELATED;
    for (size_t j = 0; j <= len; j++)
        row[j] = j;
    for (size_t i = 0; i < typed_len; i++) {
        size_t diagonal = row[0]++;

        for (size_t j = 1; j <= len; j++) {
            size_t replace = diagonal + (fold_name_char(typed[i]) !=
                                         fold_name_char(name[j - 1]));
            size_t insert = (row[j] < row[j - 1] ? row[j] : row[j - 1]) + 1;

            diagonal = row[j];
            row[j] = replace < insert ? replace : insert;
        }
    }
    return row[len] <= 1 + typed_len / 3 ? row[len] : MISTAKE_UNRELATED;
}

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
