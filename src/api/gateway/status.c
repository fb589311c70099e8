/* Errors as JSON. */
#include "status.h"

#include "chorad/grpc.h"
#include "chorad/protojson.h"

#include <string.h>

int status_print(struct buf *json, int grpc_code, struct bytes text)
{
    static const char fallback[] =
        "{\"code\": 13, \"message\": \"failed to marshal error message\"}";
    size_t begin = json->len;

    buf_printf(json, "{\"code\":%d", grpc_code);
    if (text.len > 0) {
        buf_append(json, ",\"message\":", 11);
        if (protojson_text(text, json) < 0) {
            json->len = begin;
            buf_append(json, fallback, sizeof(fallback) - 1);
            return ERR_MALFORMED;
        }
    }
    buf_append(json, "}", 1);
    return 0;
}

void status_print_item(struct buf *json, int grpc_code, struct bytes text)
{
    size_t begin = json->len;

    buf_append(json, "{\"error\":", 9);
    (void)status_print(json, grpc_code, text);
    buf_append(json, "}", 1);
    status_escape_html(json, begin);
}

/* ---- HTML ------------------------------------------------------------ */

/* The length of the character at `at` that has to be escaped, else 0. */
static size_t html_char(const uint8_t *at, const uint8_t *end, unsigned *code)
{
    if (*at == '<' || *at == '>' || *at == '&') {
        *code = *at;
        return 1;
    }
    /* U+2028 and U+2029 in UTF-8. */
    if (*at == 0xe2 && end - at >= 3 && at[1] == 0x80 &&
        (at[2] & 0xfe) == 0xa8) {
        *code = 0x2000U + at[2] - 0x80U;
        return 3;
    }
    return 0;
}

static const uint8_t *find_html_char(const uint8_t *at, const uint8_t *end,
                                     size_t *len, unsigned *code)
{
    while (at < end && (*len = html_char(at, end, code)) == 0)
        at++;
    return at;
}

/* Nearly always there is nothing to escape, and nothing is copied. */
void status_escape_html(struct buf *json, size_t from)
{
    const uint8_t *at = json->data + from;
    const uint8_t *end = json->data + json->len;
    struct buf out = {0};
    unsigned code = 0;
    size_t len = 0;
    const uint8_t *next = find_html_char(at, end, &len, &code);

    if (next == end)
        return;
    for (; next < end; next = find_html_char(at, end, &len, &code)) {
        buf_append(&out, at, (size_t)(next - at));
        buf_printf(&out, "\\u%04x", code);
        at = next + len;
    }
    buf_append(&out, at, (size_t)(end - at));
    json->len = from;
    buf_append(json, out.data, out.len);
    buf_close(&out);
}
