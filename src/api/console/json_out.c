/* Adds fields to JSON responses. */
#include "json_out.h"

#include "chorad/base/base64.h"
#include "chorad/base/utf8.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

/* The flags require that each name is a string literal and unique in its
 * object. */
static void add_member(struct json_object *object, const char *name,
                       struct json_object *value)
{
    json_object_object_add_ex(object, name, value,
                              JSON_C_OBJECT_ADD_KEY_IS_NEW |
                                  JSON_C_OBJECT_ADD_CONSTANT_KEY);
}

void json_out_int(struct json_object *object, const char *name, int64_t value)
{
    add_member(object, name, json_object_new_int64(value));
}

void json_out_true(struct json_object *object, const char *name, bool value)
{
    add_member(object, name, json_object_new_boolean(value));
}

void json_out_text(struct json_object *object, const char *name,
                   const char *text)
{
    add_member(object, name, json_object_new_string(text));
}

void json_out_id(struct json_object *object, const char *name, uint64_t id)
{
    char text[24];

    (void)snprintf(text, sizeof(text), "%" PRIu64, id);
    json_out_text(object, name, text);
}

/* json-c takes the length as an int. The limit on request size keeps keys and
 * values below INT_MAX bytes. */
static struct json_object *new_text(struct bytes b)
{
    return json_object_new_string_len((const char *)b.data, (int)b.len);
}

void json_out_bytes(struct json_object *object, const char *name,
                    const char *name64, struct bytes b)
{
    struct buf text = {0};

    if (utf8_is_valid(b)) {
        add_member(object, name, new_text(b));
        return;
    }
    base64_encode(&text, BASE64_PADDED, b);
    add_member(object, name64, new_text(bytes_of(text.data, text.len)));
    buf_close(&text);
}

void json_out_piece(struct json_object *row, struct bytes value, size_t max)
{
    if (value.len > max) {
        value.len = max;
        /* Move back by up to three bytes to the start of a UTF-8 character. */
        for (size_t i = 0; i < 4 && max > i; i++)
            if ((value.data[max - i] & 0xc0) != 0x80) {
                value.len = max - i;
                break;
            }
    }
    json_out_bytes(row, "v", "v64", value);
}

struct json_object *json_out_list(struct json_object *object, const char *name)
{
    struct json_object *list = json_object_new_array();

    add_member(object, name, list);
    return list;
}

struct json_object *json_out_object(struct json_object *object,
                                    const char *name)
{
    struct json_object *value = json_object_new_object();

    add_member(object, name, value);
    return value;
}

struct json_object *json_out_item(struct json_object *list)
{
    struct json_object *value = json_object_new_object();

    json_object_array_add(list, value);
    return value;
}

static void put_number(struct buf *text, double number)
{
    uint64_t thousandths = isnan(number) ? 0 : (uint64_t)(number * 1000 + 0.5);

    if (isnan(number))
        buf_append(text, "null", 4);
    else if (number >= 100 || thousandths % 1000 == 0)
        buf_printf(text, "%" PRIu64, (uint64_t)(number + 0.5));
    else
        buf_printf(text, "%" PRIu64 ".%03" PRIu64, thousandths / 1000,
                   thousandths % 1000);
}

void json_out_numbers(struct json_object *object, const char *name,
                      const float *numbers, size_t n)
{
    struct json_object *list = json_object_new_array();
    struct buf text = {0};

    for (size_t i = 0; i < n; i++) {
        buf_append(&text, i == 0 ? "[" : ",", 1);
        put_number(&text, numbers[i]);
    }
    buf_append(&text, n == 0 ? "[]" : "]", n == 0 ? 3 : 2);
    /* Keep the array as text. A json-c object for each number would take many
     * times the memory. */
    json_object_set_serializer(list, json_object_userdata_to_json_string,
                               text.data, json_object_free_userdata);
    add_member(object, name, list);
}

/* As in etcd's requests, a single key has no end, and an end of "\0" means no
 * upper bound. */
void json_out_span(struct json_object *range, struct span span)
{
    struct bytes next = bytes_of(span.end.data, span.end.len - 1);

    json_out_bytes(range, "k", "k64", span.begin);
    if (span.end.len == 0)
        json_out_bytes(range, "end", "end64", bytes_of("", 1));
    else if (span.end.data[next.len] != 0 || bytes_cmp(next, span.begin) != 0)
        json_out_bytes(range, "end", "end64", span.end);
}

void json_out_version(struct json_object *row, const struct mvcc_kv *kv)
{
    struct mvcc_fields fields;

    json_out_int(row, "mod", kv->mod_rev);
    json_out_int(row, "created", kv->create_rev);
    json_out_int(row, "version", kv->version);
    if (kv->record.data == NULL || mvcc_decode(kv->record, &fields) < 0)
        return;
    json_out_int(row, "size", (int64_t)fields.value.len);
    if (fields.lease != 0)
        json_out_id(row, "lease", (uint64_t)fields.lease);
}

void json_out_json(struct buf *out, struct json_object *object)
{
    size_t len;
    const char *text = json_object_to_json_string_length(
        object, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE, &len);

    buf_append(out, text, len);
}
