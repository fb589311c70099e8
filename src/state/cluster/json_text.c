/* A JSON string as Go's encoder writes it: etcd compares and hashes nothing of
 * it, but its tools find the same bytes. */
#include "member.h"

#include "chorad/base/utf8.h"
#include <string.h>

/* Go's encoder has all of these since 1.22; before, \b and \f were written as
 * numbers. */
static char short_escape(uint8_t c)
{
    switch (c) {
    case '"':
    case '\\':
        return (char)c;
    case '\b':
        return 'b';
    case '\f':
        return 'f';
    case '\n':
        return 'n';
    case '\r':
        return 'r';
    case '\t':
        return 't';
    default:
        return '\0';
    }
}

/* What Go escapes for the sake of HTML and JavaScript, the line separators
 * U+2028 and U+2029 among it; 0: nothing. */
static unsigned escaped_rune(const uint8_t *s, size_t len)
{
    if (len == 1)
        return s[0] < 0x20 || s[0] == '<' || s[0] == '>' || s[0] == '&' ? s[0]
                                                                        : 0;
    return len == 3 && s[0] == 0xE2 && s[1] == 0x80 && (s[2] & 0xFE) == 0xA8
               ? 0x2000u | (s[2] & 0x3Fu)
               : 0;
}

void json_append_string(struct buf *out, const char *text)
{
    const uint8_t *s = (const uint8_t *)text;
    size_t left = strlen(text);

    buf_append(out, "\"", 1);
    while (left > 0) {
        size_t n = utf8_length(s, left);
        char c = n == 1 ? short_escape(s[0]) : '\0';
        unsigned rune = escaped_rune(s, n);

        /* Go puts the replacement character in the place of each byte that
         * isn't UTF-8. */
        if (n == 0)
            buf_printf(out, "\\ufffd");
        else if (c != '\0')
            buf_printf(out, "\\%c", c);
        else if (rune != 0)
            buf_printf(out, "\\u%04x", rune);
        else
            buf_append(out, s, n);
        n = n > 0 ? n : 1;
        s += n;
        left -= n;
    }
    buf_append(out, "\"", 1);
}
