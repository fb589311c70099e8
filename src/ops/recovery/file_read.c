/* Parses the reports and plans of "chorad recover", which operators copy
 * between machines. A field that is missing or has another type gets a default
 * value. The checksum is computed from the parsed values, so it detects a value
 * that was lost in this way. */
#include "internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define COPY_AGAIN "; copy or create the file again"
#define CTRL_Z 0x1a

/* Converts the file to NUL-terminated ASCII. ASCII text in UTF-16 differs only
 * by zero bytes and the byte order mark, so those are dropped. So is the Ctrl-Z
 * that some Windows commands append. */
static void decode_ascii(struct bytes text, struct buf *out)
{
    size_t at = 0;

    if (text.len >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0)
        at = 3;
    else if (text.len >= 2 && (memcmp(text.data, "\xff\xfe", 2) == 0 ||
                               memcmp(text.data, "\xfe\xff", 2) == 0))
        at = 2;
    for (; at < text.len; at++)
        if (text.data[at] != 0 && text.data[at] != CTRL_Z)
            buf_append(out, &text.data[at], 1);
    buf_append(out, "", 1);
}

static const char *why_not_json(const char *text)
{
    size_t len = strlen(text);

    while (len > 0 && strchr(" \t\r\n", text[len - 1]) != NULL)
        len--;
    if (len == 0)
        return "the file is empty";
    if (text[strspn(text, " \t\r\n")] != '{')
        return "the file does not begin with a JSON object";
    if (text[len - 1] != '}')
        return "the file is truncated, or has text after its JSON object";
    return "the file is not one valid JSON object";
}

static const char *text_field(const json_object *object, const char *name)
{
    json_object *value = json_member(object, name, json_type_string);

    return value != NULL ? json_object_get_string(value) : "";
}

static uint64_t hex_field(const json_object *object, const char *name)
{
    char *end;
    uint64_t value = strtoull(text_field(object, name), &end, 16);

    return *end == '\0' ? value : 0;
}

static int check_file_kind(const json_object *object, const char *format,
                           struct errmsg *msg)
{
    const char *found = text_field(object, "format");
    int64_t version = json_int64(object, "version");

    if (strcmp(found, format) != 0)
        return err_set(
            msg, ERR_INVALID, "the file is not a %s%s", format,
            strcmp(found, RECOVERY_REPORT_FORMAT) == 0
                ? " but a report; pass it to `chorad recover plan` first"
            : strcmp(found, RECOVERY_PLAN_FORMAT) == 0
                ? " but a plan; pass it to `chorad recover apply`"
                : "; see `chorad recover --help`");
    if (version > RECOVERY_VERSION)
        return err_set(msg, ERR_UNSUPPORTED,
                       "the file has format version %" PRId64
                       ", but this chorad reads version %d; use the same "
                       "release on all machines",
                       version, RECOVERY_VERSION);
    if (version != RECOVERY_VERSION)
        return err_set(msg, ERR_CORRUPT,
                       "the file has no valid format version" COPY_AGAIN);
    return 0;
}

/* The caller frees *out, also after an error. */
static int open_recovery_file(struct bytes text, const char *format,
                              json_object **out, struct errmsg *msg)
{
    struct buf ascii = {0};
    int err;

    decode_ascii(text, &ascii);
    *out = json_read_strict(bytes_of(ascii.data, ascii.len - 1));
    err = *out != NULL ? check_file_kind(*out, format, msg)
                       : err_set(msg, ERR_CORRUPT, "%s" COPY_AGAIN,
                                 why_not_json((const char *)ascii.data));
    buf_close(&ascii);
    return err;
}

static size_t list_length(const json_object *list)
{
    size_t n = list != NULL ? json_object_array_length(list) : 0;

    return n < RECOVERY_MEMBERS_MAX ? n : RECOVERY_MEMBERS_MAX;
}

static void read_report_member(const json_object *object,
                               struct recovery_member *out)
{
    out->id = hex_field(object, "id");
    recovery_set_text(out->name, sizeof(out->name), text_field(object, "name"));
    out->role = RECOVERY_CHANGING;
    for (int i = 0; i < RECOVERY_ROLES; i++)
        if (strcmp(text_field(object, "role"), recovery_role_names[i]) == 0)
            out->role = (enum recovery_role)i;
}

static void read_report_fields(const json_object *object,
                               struct recovery_report *out)
{
    const json_object *members =
        json_member(object, "members", json_type_array);

    *out = (struct recovery_report){.member_count = list_length(members)};
    for (size_t i = 0; i < RECOVERY_NUMBERS; i++) {
        const struct recovery_number *number = &recovery_numbers[i];
        uint64_t value = number->is_id
                             ? hex_field(object, number->name)
                             : json_object_get_uint64(json_member(
                                   object, number->name, json_type_int));

        memcpy((char *)out + number->offset, &value, sizeof(value));
    }
    recovery_set_text(out->problem, sizeof(out->problem),
                      text_field(object, "problem"));
    if (identity_parse(bytes_of_string(text_field(object, "identity")),
                       &out->identity) < 0)
        out->identity = (struct identity){0};
    for (size_t i = 0; i < out->member_count; i++)
        read_report_member(json_object_array_get_idx(members, i),
                           &out->members[i]);
}

static int checksum_mismatch(struct errmsg *msg)
{
    return err_set(
        msg, ERR_CORRUPT,
        "checksum mismatch: the file was damaged or edited" COPY_AGAIN);
}

int recovery_parse_report(struct bytes text, struct recovery_report *out,
                          struct errmsg *msg)
{
    json_object *object;
    int err = open_recovery_file(text, RECOVERY_REPORT_FORMAT, &object, msg);

    if (err == 0) {
        read_report_fields(object, out);
        if (hex_field(object, "checksum") != recovery_report_checksum(out))
            err = checksum_mismatch(msg);
    }
    json_object_put(object);
    return err;
}

/* Reads a plan, and chooses among its reports again. Refuses a file that names
 * another member as the chosen one. */
static int read_plan_fields(const json_object *object,
                            struct recovery_plan *out, struct errmsg *msg)
{
    const json_object *list = json_member(object, "reports", json_type_array);

    out->count = list_length(list);
    out->new_revision = (uint64_t)json_int64(object, "new_revision");
    for (size_t i = 0; i < out->count; i++)
        read_report_fields(json_object_array_get_idx(list, i),
                           &out->reports[i]);
    if (recovery_choose(out, NULL) < 0 || out->new_revision > INT64_MAX ||
        hex_field(object, "chosen") != out->reports[out->chosen].member_id ||
        hex_field(object, "checksum") != recovery_plan_checksum(out))
        return checksum_mismatch(msg);
    return 0;
}

int recovery_parse_plan(struct bytes text, struct recovery_plan *out,
                        struct errmsg *msg)
{
    json_object *object;
    int err = open_recovery_file(text, RECOVERY_PLAN_FORMAT, &object, msg);

    if (err == 0)
        err = read_plan_fields(object, out, msg);
    json_object_put(object);
    return err;
}
