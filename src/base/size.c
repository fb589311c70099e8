/* Formats and parses sizes in human-readable units. */
#include "chorad/base/size.h"

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

char *size_text(uint64_t bytes)
{
    static const char *const units[] = {"B",  "kB", "MB", "GB",
                                        "TB", "PB", "EB"};
    double value = (double)bytes;
    size_t unit = 0;

    /* Units are powers of 1000, as etcdutl prints them. */
    while (value >= 1000) {
        value /= 1000;
        unit++;
    }
    if (unit > 0 && value < 10)
        return mem_printf("%.1f %s", value, units[unit]);
    return mem_printf("%.0f %s", value, units[unit]);
}

/* Returns the unit's size in bytes, or 0 if it is unknown. A bare prefix such
 * as "G" is rejected, because tools disagree on its meaning. */
static uint64_t size_unit(const char *unit)
{
    uint64_t decimal = 1;
    uint64_t binary = 1;

    for (const char *prefix = "kmgt"; *prefix != '\0'; prefix++) {
        decimal *= 1000;
        binary *= 1024;
        if (tolower((unsigned char)unit[0]) != *prefix)
            continue;
        if (strcasecmp(unit + 1, "ib") == 0 || strcasecmp(unit + 1, "i") == 0)
            return binary;
        return strcasecmp(unit + 1, "b") == 0 ? decimal : 0;
    }
    return strcasecmp(unit, "b") == 0;
}

int size_parse(const char *text, uint64_t *bytes)
{
    const char *after = text + strspn(text, "0123456789.");
    uint64_t unit = size_unit(after + strspn(after, " "));
    char *end;
    long double size = strtold(text, &end) * (long double)unit + 0.5L;

    if (end == text || end != after || unit == 0)
        return ERR_INVALID;
    if (size >= 0x1p63L)
        return ERR_TOOBIG;
    *bytes = (uint64_t)size;
    return 0;
}

/* Returns whether the text is a number and a bare prefix, such as "8G". */
static bool size_is_ambiguous(const char *text)
{
    char *completed = mem_printf("%siB", text);
    uint64_t bytes;
    bool is_ambiguous = size_parse(completed, &bytes) == 0;

    free(completed);
    return is_ambiguous;
}

char *size_advice(const char *text, const char *plain_unit)
{
    int digits = (int)strspn(text, "0123456789.");
    uint64_t bytes;
    int prefix;

    if (size_parse(text, &bytes) == ERR_TOOBIG)
        return mem_strdup("The size must be less than 8 EiB.");
    if (!size_is_ambiguous(text))
        return mem_printf("Expected a size such as 100MB or 8GiB, or a whole "
                          "number of %s.",
                          plain_unit);
    prefix = toupper((unsigned char)text[strlen(text) - 1]);
    return mem_printf("The unit is ambiguous. Write %.*s%ciB for powers of "
                      "1024, or %.*s%cB for powers of 1000.",
                      digits, text, prefix, digits, text,
                      prefix == 'K' ? 'k' : prefix);
}
