/* Reads a line of the audit log. The file may be damaged, or edited by hand. */
#include "internal.h"

#include "chorad/base/hex.h"
#include "chorad/base/quote.h"
#include "chorad/json.h"

#include <stdlib.h>
#include <time.h>

struct line_reader {
    struct arena *arena;
    bool is_damaged;
};

/* Returns "" for a member that is missing. The object owns the text. */
static const char *line_string(struct line_reader *r,
                               const struct json_object *object,
                               const char *name)
{
    struct json_object *member = json_member(object, name, json_type_string);
    const char *text = member != NULL ? json_object_get_string(member) : "";

    if (!quote_is_printable(bytes_of_string(text)))
        r->is_damaged = true;
    return text;
}

static char *line_text(struct line_reader *r, const struct json_object *object,
                       const char *name)
{
    return arena_strdup(r->arena, line_string(r, object, name));
}

static int64_t line_number(struct line_reader *r,
                           const struct json_object *object, const char *name)
{
    int64_t n = json_int64(object, name);

    if (n < 0)
        r->is_damaged = true;
    return n;
}

static uint64_t line_time(struct line_reader *r,
                          const struct json_object *object, const char *name)
{
    const char *text = line_string(r, object, name);
    struct tm tm = {0};
    const char *end = strptime(text, "%Y-%m-%dT%H:%M:%S.", &tm);

    if (end == NULL || tm.tm_year < 70 || strspn(end, "0123456789") != 3)
        return 0;
    return (uint64_t)timegm(&tm) * 1000 + strtoull(end, NULL, 10);
}

/* Reverses quote_escape. */
static ProtobufCBinaryData line_key(struct line_reader *r,
                                    const struct json_object *object,
                                    const char *name)
{
    const char *at = line_string(r, object, name);
    ProtobufCBinaryData key = {0, arena_alloc(r->arena, strlen(at) + 1)};

    while (*at != '\0') {
        bool is_escape = at[0] == '\\' && at[1] == 'x' &&
                         hex_digit_value(at[2]) >= 0 &&
                         hex_digit_value(at[3]) >= 0;

        key.data[key.len++] =
            (uint8_t)(is_escape
                          ? hex_digit_value(at[2]) * 16 + hex_digit_value(at[3])
                          : *at);
        at += is_escape ? 4 : 1;
    }
    return key;
}

static Chorad__AuditKey *read_line_key(struct line_reader *r,
                                       const struct json_object *object)
{
    Chorad__AuditKey *key = arena_alloc(r->arena, sizeof(*key));
    const char *op = line_string(r, object, "op");

    chorad__audit_key__init(key);
    while (key->op < AUDIT_OP_CHANGE && strcmp(op, audit_op_name(key->op)) != 0)
        key->op++;
    key->key = line_key(r, object, "key");
    key->range_end = line_key(r, object, "range_end");
    key->count = (uint64_t)line_number(r, object, "count");
    key->version = line_number(r, object, "version");
    return key;
}

static void read_line_fields(struct line_reader *r,
                             const struct json_object *object,
                             Chorad__AuditRecord *record)
{
    struct json_object *keys = json_member(object, "keys", json_type_array);

    record->time = line_time(r, object, "time");
    record->revision = line_number(r, object, "revision");
    record->after_revision = line_number(r, object, "after_revision");
    record->timeline = strtoull(line_string(r, object, "timeline"), NULL, 16);
    record->directory =
        (uint32_t)strtoull(line_string(r, object, "directory"), NULL, 16);
    record->member = strtoull(line_string(r, object, "member"), NULL, 16);
    record->user = line_text(r, object, "user");
    record->address = line_text(r, object, "address");
    record->method = line_text(r, object, "method");
    record->result = line_text(r, object, "result");
    record->error = line_text(r, object, "error");
    record->request = line_text(r, object, "request");
    record->event = line_text(r, object, "event");
    record->count = (uint64_t)line_number(r, object, "count");
    record->since = line_time(r, object, "since");
    record->n_keys = keys != NULL ? json_object_array_length(keys) : 0;
    record->keys =
        (void *)arena_alloc(r->arena, (record->n_keys + 1) * sizeof(void *));
    for (size_t i = 0; i < record->n_keys; i++)
        record->keys[i] = read_line_key(r, json_object_array_get_idx(keys, i));
}

Chorad__AuditRecord *audit_parse(struct bytes line, struct arena *arena)
{
    struct json_object *object = json_read_strict(line);
    struct line_reader reader = {.arena = arena};
    Chorad__AuditRecord *record;

    if (object == NULL)
        return NULL;
    record = arena_alloc(arena, sizeof(*record));
    chorad__audit_record__init(record);
    read_line_fields(&reader, object, record);
    json_object_put(object);
    return reader.is_damaged || record->time == 0 ? NULL : record;
}
