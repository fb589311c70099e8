/* Finds the name that a mistyped word resembles most. */
#include "chorad/base/spelling.h"

#include <ctype.h>
#include <string.h>

/* Longer than the name of any setting or command. */
#define NAME_MAX_BYTES 80

static int fold_name_char(char c)
{
    return c == '_' ? '-' : tolower((unsigned char)c);
}

size_t spelling_distance(const char *typed, const char *name, size_t len)
{
    size_t typed_len = strnlen(typed, NAME_MAX_BYTES + 1);
    size_t row[NAME_MAX_BYTES + 1] = {0};

    if (typed_len > NAME_MAX_BYTES || len > NAME_MAX_BYTES)
        return SPELLING_UNRELATED;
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
    return row[len] <= 1 + typed_len / 3 ? row[len] : SPELLING_UNRELATED;
}

void spelling_consider(struct spelling *search, const char *name, size_t len)
{
    size_t typed_len = strlen(search->typed);
    const char *part = memmem(name, len, search->typed, typed_len);
    size_t distance = spelling_distance(search->typed, name, len);
    size_t cost = distance != SPELLING_UNRELATED ? SPELLING_ONE_ERROR * distance
                                                 : distance;

    if (cost > SPELLING_PART && typed_len >= 3 && part != NULL)
        cost = part == name ? SPELLING_START : SPELLING_PART;
    if (cost != SPELLING_UNRELATED &&
        (search->name == NULL || cost < search->cost))
        *search = (struct spelling){search->typed, name, (int)len, cost};
}
