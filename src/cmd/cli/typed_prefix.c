/* Finds and reports the likely slips in a typed prefix. */
#include "cmd/typed_prefix.h"

#include "chorad/base/quote.h"
#include "chorad/base/trim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* `signs` ends with NULL. */
static bool has_any_sign(struct bytes text, const char *const signs[])
{
    for (; *signs != NULL; signs++)
        if (memmem(text.data, text.len, *signs, strlen(*signs)) != NULL)
            return true;
    return false;
}

enum prefix_slip prefix_find_slip(struct bytes prefix)
{
    static const char *const quotes[] = {"\"",     "'",      "`",      "\u2018",
                                         "\u2019", "\u201c", "\u201d", NULL};
    static const char *const variables[] = {"$", NULL};
    static const char *const patterns[] = {"*", "?", "[", "{", NULL};
    static const char *const separators[] = {",", ";", "/ /", NULL};

    if (prefix.len == 0)
        return PREFIX_PLAIN;
    if (trim_text(prefix).len < prefix.len || !quote_is_printable(prefix))
        return PREFIX_INVISIBLE;
    if (has_any_sign(prefix, quotes))
        return PREFIX_QUOTED;
    if (has_any_sign(prefix, variables))
        return PREFIX_VARIABLE;
    if (has_any_sign(prefix, patterns))
        return PREFIX_PATTERN;
    if (has_any_sign(prefix, separators))
        return PREFIX_LIST;
    if (prefix.data[prefix.len - 1] != '/')
        return PREFIX_NO_SLASH;
    return prefix.len > 1 && prefix.data[prefix.len - 2] == '/'
               ? PREFIX_EMPTY_FOLDER
               : PREFIX_PLAIN;
}

enum prefix_slip prefix_warn_of_slip(struct bytes prefix)
{
    static const char *const effects[] = {
        [PREFIX_INVISIBLE] =
            "has a blank at an end, or an invisible character such as a "
            "carriage return. It covers only keys that have that character too",
        [PREFIX_QUOTED] = "contains a quote, which is taken literally. It "
                          "covers only keys that have that quote too",
        [PREFIX_VARIABLE] =
            "contains a dollar sign, which is taken literally. Check whether "
            "the shell should have replaced a variable",
        [PREFIX_PATTERN] =
            "is taken literally: *, ?, [ and { are not wildcards. A prefix "
            "needs none, because it covers all keys that begin with it",
        [PREFIX_LIST] =
            "is taken literally as one prefix: a comma, a semicolon or a blank "
            "does not separate several. Give each prefix by itself",
        [PREFIX_EMPTY_FOLDER] =
            "ends with two slashes, and covers only keys that have both. Check "
            "whether a variable was empty",
        [PREFIX_NO_SLASH] =
            "does not end with a slash, so it also covers every longer name "
            "that begins with it. To cover one folder, add the slash",
    };
    enum prefix_slip slip = prefix_find_slip(prefix);
    char *shown;

    if (slip == PREFIX_PLAIN)
        return slip;
    shown = quote_shell_text(prefix);
    (void)fflush(stdout);
    (void)fprintf(stderr, "Warning: the prefix %s %s.\n", shown, effects[slip]);
    free(shown);
    return slip;
}

void prefix_explain_no_match(struct bytes prefix)
{
    if (prefix_find_slip(prefix) != PREFIX_NO_SLASH)
        (void)prefix_warn_of_slip(prefix);
}
