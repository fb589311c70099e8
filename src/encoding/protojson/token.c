/* Reads JSON tokens: strings with their escapes, numbers and literals. */
#include "internal.h"

#include "chorad/base/json_string.h"
#include "chorad/base/quote.h"
#include "chorad/base/utf8.h"

#include <string.h>

/* The length of an escape such as \u12ab. */
#define ESCAPE_LEN 6

void reader_skip_space(struct reader *r)
{
    while (r->at < r->end && (*r->at == ' ' || *r->at == '\n' ||
                              *r->at == '\r' || *r->at == '\t'))
        r->at++;
}

/* ---- escapes -------------------------------------------------------- */

/* Returns the value of four hexadecimal digits, or -1 if one is invalid. */
static int32_t hex_value(const uint8_t *at)
{
    int32_t value = 0;

    for (int i = 0; i < 4; i++) {
        uint8_t c = at[i] | 0x20;

        if (at[i] >= '0' && at[i] <= '9')
            value = value * 16 + (at[i] - '0');
        else if (c >= 'a' && c <= 'f')
            value = value * 16 + (c - 'a' + 10);
        else
            return -1;
    }
    return value;
}

static void append_utf8(struct buf *out, uint32_t c)
{
    uint8_t *at = buf_reserve(out, 4);
    uint8_t *begin = at;

    if (c < 0x80) {
        *at++ = (uint8_t)c;
    } else if (c < 0x800) {
        *at++ = (uint8_t)(0xc0 | c >> 6);
    } else if (c < 0x10000) {
        *at++ = (uint8_t)(0xe0 | c >> 12);
        *at++ = (uint8_t)(0x80 | (c >> 6 & 0x3f));
    } else {
        *at++ = (uint8_t)(0xf0 | c >> 18);
        *at++ = (uint8_t)(0x80 | (c >> 12 & 0x3f));
        *at++ = (uint8_t)(0x80 | (c >> 6 & 0x3f));
    }
    if (c >= 0x80)
        *at++ = (uint8_t)(0x80 | (c & 0x3f));
    out->len += (size_t)(at - begin);
}

/* Reads the second escape of a UTF-16 surrogate pair. `at` points after the
 * first escape, and may be at the end of the input. */
static int read_second_half(struct reader *r, const uint8_t *at, int32_t first,
                            uint32_t *out)
{
    int32_t second;

    if (r->end - at < ESCAPE_LEN) {
        buf_printf(r->error, "proto: unexpected EOF");
        return ERR_INVALID;
    }
    second = at[0] == '\\' && at[1] == 'u' ? hex_value(at + 2) : -1;
    if (first >= 0xdc00 || second < 0xdc00 || second > 0xdfff) {
        (void)refuse_at(r, r->at, "syntax error ");
        buf_printf(r->error, "invalid escape code ");
        quote_like_go(r->error, bytes_of(at, ESCAPE_LEN));
        buf_printf(r->error, " in string");
        return ERR_INVALID;
    }
    *out = 0x10000 +
           ((uint32_t)(first - 0xd800) << 10 | (uint32_t)(second - 0xdc00));
    return 0;
}

/* Appends the character of the escape at *at to r->text, and advances *at past
 * the escape. */
static int read_escape(struct reader *r, const uint8_t **at)
{
    static const char letters[] = "\"\\/bfnrt";
    static const char values[] = "\"\\/\b\f\n\r\t";
    const uint8_t *p = *at;
    const char *letter;
    int32_t first;
    uint32_t c;

    if (r->end - p < 2)
        return ERR_INVALID;
    letter = p[1] == '\0' ? NULL : strchr(letters, p[1]);
    if (letter != NULL) {
        buf_append(&r->text, values + (letter - letters), 1);
        *at = p + 2;
        return 0;
    }
    if (p[1] != 'u' || r->end - p < ESCAPE_LEN ||
        (first = hex_value(p + 2)) < 0)
        return ERR_INVALID;
    p += ESCAPE_LEN;
    c = (uint32_t)first;
    if (first >= 0xd800 && first <= 0xdfff) {
        int err = read_second_half(r, p, first, &c);
        if (err < 0)
            return err;
        p += ESCAPE_LEN;
    }
    append_utf8(&r->text, c);
    *at = p;
    return 0;
}

/* ---- strings -------------------------------------------------------- */

static int end_text(struct reader *r, struct token *token, const uint8_t *from,
                    const uint8_t *quote)
{
    bool escaped = from != r->at + 1;

    token->kind = TOKEN_TEXT;
    token->raw = bytes_of(r->at, (size_t)(quote + 1 - r->at));
    token->text = bytes_of(from, (size_t)(quote - from));
    if (escaped) {
        buf_append(&r->text, from, (size_t)(quote - from));
        token->text = bytes_of(r->text.data, r->text.len);
    }
    r->at = quote + 1;
    return 0;
}

int reader_text(struct reader *r, struct token *token)
{
    const uint8_t *at = r->at + 1;
    const uint8_t *from = at; /* the start of the bytes since the last escape */

    if (r->at == r->end || *r->at != '"')
        return ERR_INVALID;
    r->text.len = 0;
    for (;;) {
        at = json_skip_plain(at, r->end);
        if (at == r->end || *at < ' ')
            return ERR_INVALID;
        if (*at == '"')
            return end_text(r, token, from, at);
        if (*at == '\\') {
            buf_append(&r->text, from, (size_t)(at - from));
            int err = read_escape(r, &at);
            if (err < 0)
                return err;
            from = at;
            continue;
        }
        size_t len = utf8_length(at, (size_t)(r->end - at));
        if (len == 0) {
            (void)refuse_at(r, r->at, "syntax error ");
            buf_printf(r->error, "invalid UTF-8 in string");
            return ERR_INVALID;
        }
        at += len;
    }
}

/* ---- other tokens --------------------------------------------------- */

static int end_token(struct reader *r, struct token *token,
                     enum token_kind kind, size_t len)
{
    token->kind = kind;
    token->raw = bytes_of(r->at, len);
    r->at += len;
    return 0;
}

static int read_word(struct reader *r, struct token *token,
                     enum token_kind kind, const char *word)
{
    size_t len = strlen(word);

    if ((size_t)(r->end - r->at) < len || memcmp(r->at, word, len) != 0)
        return ERR_INVALID;
    return end_token(r, token, kind, len);
}

static int read_number(struct reader *r, struct token *token)
{
    struct number number;
    const uint8_t *end = number_read(&number, r->at, r->end);

    /* number_read accepts an exponent without digits, which JSON does not
     * allow. */
    if (end == NULL ||
        (number.has_exponent && (end[-1] < '0' || end[-1] > '9')))
        return ERR_INVALID;
    return end_token(r, token, TOKEN_NUMBER, (size_t)(end - r->at));
}

int reader_token(struct reader *r, struct token *token)
{
    if (r->at == r->end)
        return ERR_INVALID;
    switch (*r->at) {
    case '"':
        return reader_text(r, token);
    case '{':
    case '[':
        return end_token(r, token, TOKEN_OPEN, 1);
    case 't':
        return read_word(r, token, TOKEN_TRUE, "true");
    case 'f':
        return read_word(r, token, TOKEN_FALSE, "false");
    case 'n':
        return read_word(r, token, TOKEN_NULL, "null");
    default:
        return read_number(r, token);
    }
}
