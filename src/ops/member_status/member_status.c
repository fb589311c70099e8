/* Converts a member's status to and from JSON. */
#include "chorad/member_status.h"

#include "chorad/base/err.h"
#include "chorad/base/json_writer.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define SERVER "chorad"

/* A uint64_t field that has the same name in the struct and in JSON. */
struct number_field {
    const char *name;
    size_t offset;
};

#define STATUS(name) #name, offsetof(struct member_status, name)
#define BACKUP(name) #name, offsetof(struct backup_status, name)

static const struct number_field status_numbers[] = {
    {STATUS(term)},   {STATUS(index)},   {STATUS(applied)},
    {STATUS(rev)},    {STATUS(db_size)}, {STATUS(db_in_use)},
    {STATUS(quota)},  {STATUS(started)}, {STATUS(now)},
    {STATUS(stored)}, {NULL, 0}};

static const struct number_field backup_numbers[] = {{BACKUP(history_term)},
                                                     {BACKUP(shipped_index)},
                                                     {BACKUP(lag_entries)},
                                                     {BACKUP(lag_ms)},
                                                     {BACKUP(base_index)},
                                                     {BACKUP(base_time)},
                                                     {BACKUP(verified_time)},
                                                     {BACKUP(gaps)},
                                                     {BACKUP(conflicts)},
                                                     {BACKUP(audit_age_ms)},
                                                     {NULL, 0}};

static const char *const defrag_names[] = {
    [DEFRAG_WANTED] = "wanted", [DEFRAG_CLAIMED] = "claimed"};

static const char *const fact_names[DOCTOR_FACT_COUNT] = {
#define X(name, metric, combine, label) #name,
    DOCTOR_FACTS(X)
#undef X
};

/* ---- encoding ---- */

static void encode_text(struct json_writer *w, const char *name,
                        const char *text)
{
    if (text != NULL)
        json_write_string(w, name, text);
}

static void encode_numbers(struct json_writer *w,
                           const struct number_field *field, const void *from)
{
    for (; field->name != NULL; field++) {
        uint64_t n;

        memcpy(&n, (const char *)from + field->offset, sizeof(n));
        json_write_u64(w, field->name, n);
    }
}

static void encode_facts(struct json_writer *w, const double *facts)
{
    json_begin_object(w, "facts");
    for (int i = 0; i < DOCTOR_FACT_COUNT; i++)
        if (isfinite(facts[i]))
            json_write_double(w, fact_names[i], facts[i]);
    json_end_object(w);
}

static void encode_backup(struct json_writer *w,
                          const struct backup_status *backup)
{
    json_begin_object(w, "backup");
    encode_text(w, "state", backup->state);
    json_write_hex(w, "history", backup->history, 16);
    encode_numbers(w, backup_numbers, backup);
    json_write_bool(w, "encrypted", backup->encrypted);
    encode_text(w, "url", backup->url);
    encode_text(w, "error", backup->error);
    json_end_object(w);
}

static void encode_running(struct json_writer *w,
                           const struct member_status *status)
{
    encode_numbers(w, status_numbers, status);
    json_write_strings(w, "console_urls", status->console_urls);
    if (status->has_facts)
        encode_facts(w, status->facts);
    encode_text(w, "details", status->details);
    if (status->peer_url_unregistered)
        json_write_bool(w, "peer_url_unregistered", true);
    encode_text(w, "defrag", defrag_names[status->defrag]);
    if (status->has_backup)
        encode_backup(w, &status->backup);
}

void member_status_encode(const struct member_status *status, struct buf *out)
{
    struct json_writer w = {.out = out};

    json_begin_object(&w, NULL);
    /* This field must come first: the console recognizes a status by it. */
    json_write_string(&w, "server", SERVER);
    encode_text(&w, "version", status->version);
    encode_text(&w, "chorad", status->release);
    encode_text(&w, "role", status->role);
    if (status->features[0] != NULL)
        json_write_strings(&w, "features", status->features);
    if (status->repairing)
        json_write_u64(&w, "repair_percent", status->repair_percent);
    else
        encode_running(&w, status);
    json_end_object(&w);
}

/* ---- decoding ---- */

static const char *decode_text(const struct json_object *json, const char *name)
{
    return json_object_get_string(json_member(json, name, json_type_string));
}

static bool decodes_to(const struct json_object *json, const char *name,
                       const char *expected)
{
    const char *text = decode_text(json, name);

    return text != NULL && strcmp(text, expected) == 0;
}

static bool decode_flag(const struct json_object *json, const char *name)
{
    return json_object_get_boolean(json_member(json, name, json_type_boolean));
}

/* A negative number is decoded as 0, because json-c clamps it. */
static void decode_numbers(const struct json_object *json,
                           const struct number_field *field, void *to)
{
    for (; field->name != NULL; field++) {
        uint64_t n = json_object_get_uint64(
            json_member(json, field->name, json_type_int));

        memcpy((char *)to + field->offset, &n, sizeof(n));
    }
}

static void decode_texts(const struct json_object *list, const char **texts)
{
    size_t n = 0;

    for (size_t i = 0; list != NULL && i < json_object_array_length(list) &&
                       n < MEMBER_STATUS_LIST_MAX;
         i++) {
        struct json_object *text = json_object_array_get_idx(list, i);

        if (json_object_is_type(text, json_type_string))
            texts[n++] = json_object_get_string(text);
    }
}

static void decode_facts(const struct json_object *json, double *facts)
{
    for (int i = 0; i < DOCTOR_FACT_COUNT; i++) {
        const struct json_object *number =
            json_member(json, fact_names[i], json_type_double);
        double fact = json_object_get_double(number);

        facts[i] = number != NULL && isfinite(fact) ? fact : NAN;
    }
}

static void decode_backup(const struct json_object *json,
                          struct backup_status *backup)
{
    const char *history = decode_text(json, "history");

    backup->state = decode_text(json, "state");
    backup->url = decode_text(json, "url");
    backup->error = decode_text(json, "error");
    backup->encrypted = decode_flag(json, "encrypted");
    backup->history = history != NULL ? strtoull(history, NULL, 16) : 0;
    decode_numbers(json, backup_numbers, backup);
}

int member_status_decode(struct bytes body, struct member_status *status)
{
    struct json_object *json = json_read(body, json_type_object);
    const struct json_object *percent =
        json_member(json, "repair_percent", json_type_int);
    const struct json_object *facts =
        json_member(json, "facts", json_type_object);
    const struct json_object *backup =
        json_member(json, "backup", json_type_object);

    *status = (struct member_status){0};
    if (!decodes_to(json, "server", SERVER)) {
        json_object_put(json);
        return ERR_MALFORMED;
    }
    status->json = json;
    status->version = decode_text(json, "version");
    status->release = decode_text(json, "chorad");
    status->role = decode_text(json, "role");
    status->repairing = percent != NULL;
    status->repair_percent = json_object_get_uint64(percent);
    decode_numbers(json, status_numbers, status);
    decode_texts(json_member(json, "features", json_type_array),
                 status->features);
    decode_texts(json_member(json, "console_urls", json_type_array),
                 status->console_urls);
    status->has_facts = facts != NULL;
    decode_facts(facts, status->facts);
    status->details = decode_text(json, "details");
    status->peer_url_unregistered = decode_flag(json, "peer_url_unregistered");
    for (enum defrag_claim claim = DEFRAG_WANTED; claim <= DEFRAG_CLAIMED;
         claim++)
        if (decodes_to(json, "defrag", defrag_names[claim]))
            status->defrag = claim;
    status->has_backup = backup != NULL;
    decode_backup(backup, &status->backup);
    return 0;
}

void member_status_close(struct member_status *status)
{
    json_object_put(status->json);
    *status = (struct member_status){0};
}
