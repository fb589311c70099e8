/* Appends JSON values to a buffer. */
#include "chorad/base/json_writer.h"

#include "chorad/base/base64.h"
#include "chorad/base/check.h"
#include "chorad/base/quote.h"

#include <inttypes.h>
#include <math.h>

static void begin_value(struct json_writer *w, const char *name)
{
    if (w->after_value)
        buf_append(w->out, ",", 1);
    if (name != NULL) {
        (void)json_append_string(w->out, bytes_of_string(name), w->style);
        buf_append(w->out, ":", 1);
    }
    w->after_value = true;
}

static void put_bracket(struct json_writer *w, char bracket)
{
    buf_append(w->out, &bracket, 1);
    w->after_value = bracket == '}' || bracket == ']';
}

void json_begin_object(struct json_writer *w, const char *name)
{
    begin_value(w, name);
    put_bracket(w, '{');
}

void json_end_object(struct json_writer *w)
{
    put_bracket(w, '}');
}

void json_begin_array(struct json_writer *w, const char *name)
{
    begin_value(w, name);
    put_bracket(w, '[');
}

void json_end_array(struct json_writer *w)
{
    put_bracket(w, ']');
}

void json_write_bytes(struct json_writer *w, const char *name,
                      struct bytes text)
{
    begin_value(w, name);
    (void)json_append_string(w->out, text, w->style);
}

void json_write_string(struct json_writer *w, const char *name,
                       const char *text)
{
    json_write_bytes(w, name, bytes_of_string(text));
}

void json_write_strings(struct json_writer *w, const char *name,
                        const char *const *list)
{
    json_begin_array(w, name);
    for (; list != NULL && *list != NULL; list++)
        json_write_string(w, NULL, *list);
    json_end_array(w);
}

void json_write_u64(struct json_writer *w, const char *name, uint64_t n)
{
    begin_value(w, name);
    buf_printf(w->out, "%" PRIu64, n);
}

void json_write_i64(struct json_writer *w, const char *name, int64_t n)
{
    begin_value(w, name);
    buf_printf(w->out, "%" PRId64, n);
}

void json_write_hex(struct json_writer *w, const char *name, uint64_t n,
                    int digits)
{
    begin_value(w, name);
    buf_printf(w->out, "\"%0*" PRIx64 "\"", digits, n);
}

void json_write_double(struct json_writer *w, const char *name, double n)
{
    CHECK(isfinite(n));
    begin_value(w, name);
    buf_printf(w->out, "%.16e", n);
}

void json_write_bool(struct json_writer *w, const char *name, bool value)
{
    begin_value(w, name);
    buf_printf(w->out, "%s", value ? "true" : "false");
}

void json_write_null(struct json_writer *w, const char *name)
{
    begin_value(w, name);
    buf_printf(w->out, "null");
}

void json_write_key(struct json_writer *w, const char *name, const char *name64,
                    struct bytes key)
{
    struct buf encoded = {0};

    if (quote_is_printable(key)) {
        json_write_bytes(w, name, key);
        return;
    }
    base64_encode(&encoded, BASE64_PADDED, key);
    json_write_bytes(w, name64, bytes_of(encoded.data, encoded.len));
    buf_close(&encoded);
}
