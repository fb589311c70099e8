/* Quotes text and arbitrary bytes for messages, terminals and shells. */
#include "chorad/base/quote.h"

#include "chorad/base/utf8.h"

#include <string.h>

/* Decodes a valid UTF-8 character of `len` bytes. */
static uint32_t decode(const uint8_t *at, size_t len)
{
    uint32_t code = len > 1 ? at[0] & (0x7fU >> len) : at[0];

    for (size_t i = 1; i < len; i++)
        code = code << 6 | (at[i] & 0x3fU);
    return code;
}

size_t quote_printable_length(const uint8_t *at, size_t left)
{
    static const uint32_t hidden[][2] = {
        {0x00, 0x1f},     {0x7f, 0x9f},     {0x061c, 0x061c}, {0x200b, 0x200f},
        {0x2028, 0x202e}, {0x2060, 0x206f}, {0xfeff, 0xfeff},
    };
    size_t len = utf8_length(at, left);
    uint32_t code = decode(at, len);

    for (size_t i = 0; i < sizeof(hidden) / sizeof(hidden[0]); i++)
        if (code >= hidden[i][0] && code <= hidden[i][1])
            return 0;
    return len;
}

void quote_like_go(struct buf *out, struct bytes bytes)
{
    static const char named[] = "\"\\abtnvfr";
    static const char codes[] = "\"\\\a\b\t\n\v\f\r";

    buf_append(out, "\"", 1);
    for (size_t at = 0; at < bytes.len;) {
        const uint8_t *next = bytes.data + at;
        const char *code = memchr(codes, *next, sizeof(codes) - 1);
        size_t len = utf8_length(next, bytes.len - at);

        if (code != NULL)
            buf_printf(out, "\\%c", named[code - codes]);
        else if (quote_printable_length(next, bytes.len - at) > 0)
            buf_append(out, next, len);
        else if (len > 1)
            buf_printf(out, "\\u%04x", decode(next, len));
        else
            buf_printf(out, "\\x%02x", *next);
        at += len > 0 ? len : 1;
    }
    buf_append(out, "\"", 1);
}

char *quote_text(const char *text)
{
    struct buf buf = {0};

    quote_like_go(&buf, bytes_of_string(text));
    buf_append(&buf, "", 1);
    return (char *)buf.data;
}

bool quote_is_printable(struct bytes bytes)
{
    size_t len = 1;

    for (size_t at = 0; at < bytes.len && len > 0; at += len)
        len = quote_printable_length(bytes.data + at, bytes.len - at);
    return len > 0;
}

static void append_escaped(struct buf *out, struct bytes bytes, uint8_t quote)
{
    buf_append(out, &quote, 1);
    for (size_t at = 0; at < bytes.len;) {
        const uint8_t *next = bytes.data + at;
        size_t len = quote_printable_length(next, bytes.len - at);

        if (*next == quote || *next == '\\')
            buf_append(out, "\\", 1);
        if (len == 0)
            buf_printf(out, "\\x%02x", *next);
        buf_append(out, next, len);
        at += len > 0 ? len : 1;
    }
    buf_append(out, &quote, 1);
}

void quote_bytes(struct buf *out, struct bytes bytes)
{
    append_escaped(out, bytes, '"');
}

/* Writes at most four bytes for each byte, and returns their number. */
static size_t write_hex_escaped(char *out, struct bytes bytes)
{
    size_t n = 0;

    for (size_t at = 0; at < bytes.len;) {
        const uint8_t *next = bytes.data + at;
        size_t len = *next >= ' ' && *next <= '~'
                         ? *next != '\\' && *next != '"'
                         : quote_printable_length(next, bytes.len - at);

        if (len == 0) {
            out[n++] = '\\';
            out[n++] = 'x';
            out[n++] = "0123456789abcdef"[*next >> 4];
            out[n++] = "0123456789abcdef"[*next & 15];
            at++;
        }
        for (; len > 0; len--)
            out[n++] = (char)bytes.data[at++];
    }
    return n;
}

void quote_escape(struct buf *out, struct bytes bytes)
{
    char *at = (char *)buf_reserve(out, 4 * bytes.len + 1);

    out->len += write_hex_escaped(at, bytes);
}

char *quote_escape_text(struct arena *arena, struct bytes bytes)
{
    char *text = arena_alloc(arena, 4 * bytes.len + 1);

    text[write_hex_escaped(text, bytes)] = '\0';
    return text;
}

struct quoted_login quote_login(struct arena *arena, struct bytes name,
                                bool is_user)
{
    const uint8_t *colon =
        is_user || name.len == 0 ? NULL : memchr(name.data, ':', name.len);
    char *user;

    if (colon != NULL)
        name.len = (size_t)(colon - name.data);
    user = quote_escape_text(arena, name);
    return (struct quoted_login){
        user, colon != NULL
                  ? arena_take_string(arena, mem_printf("%s:...", user))
                  : user};
}

static bool is_plain_word(struct bytes bytes)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                "ABCDEFGHIJKLMNOPQRSTUVWXYZ/._-:+@";

    for (size_t i = 0; i < bytes.len; i++)
        if (memchr(plain, bytes.data[i], sizeof(plain) - 1) == NULL)
            return false;
    return bytes.len > 0;
}

void quote_shell_word(struct buf *out, struct bytes bytes)
{
    if (is_plain_word(bytes)) {
        buf_append(out, bytes.data, bytes.len);
    } else if (quote_is_printable(bytes)) {
        buf_append(out, "'", 1);
        for (size_t i = 0; i < bytes.len; i++) {
            if (bytes.data[i] == '\'')
                buf_append(out, "'\\'", 3);
            buf_append(out, &bytes.data[i], 1);
        }
        buf_append(out, "'", 1);
    } else {
        buf_append(out, "$", 1);
        append_escaped(out, bytes, '\'');
    }
}

char *quote_shell_text(struct bytes bytes)
{
    struct buf word = {0};

    quote_shell_word(&word, bytes);
    buf_append(&word, "", 1);
    return (char *)word.data;
}
