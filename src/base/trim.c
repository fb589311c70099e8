/* Removes invisible characters around text. */
#include "chorad/base/trim.h"

#include "chorad/base/utf8.h"

#include <string.h>

/* Returns the length of the blank at one end of the text, or 0. */
static size_t blank_length(struct bytes text, bool at_end)
{
    static const char *const blanks[] = {
        " ", "\t", "\n", "\v", "\f", "\r", "\u00a0", "\u200b", "\ufeff"};

    for (size_t i = 0; i < sizeof(blanks) / sizeof(blanks[0]); i++) {
        size_t n = strlen(blanks[i]);

        if (n <= text.len &&
            memcmp(text.data + (at_end ? text.len - n : 0), blanks[i], n) == 0)
            return n;
    }
    return 0;
}

struct bytes trim_text(struct bytes text)
{
    size_t n;

    while ((n = blank_length(text, false)) > 0)
        text = bytes_of(text.data + n, text.len - n);
    while ((n = blank_length(text, true)) > 0)
        text.len -= n;
    return text;
}

void trim_lines(struct buf *text)
{
    size_t kept = 0;

    if (!utf8_is_valid(bytes_of(text->data, text->len)))
        return;
    for (size_t at = 0; at < text->len;) {
        const uint8_t *start = text->data + at;
        const uint8_t *end = memchr(start, '\n', text->len - at);
        size_t len = end != NULL ? (size_t)(end - start) : text->len - at;
        struct bytes line = trim_text(bytes_of(start, len));

        memmove(text->data + kept, line.data, line.len);
        kept += line.len;
        if (end != NULL)
            text->data[kept++] = '\n';
        at += len + 1;
    }
    text->len = kept;
}
