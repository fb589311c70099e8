/* Parses --log-rotation-config-json. The fields come from lumberjack, the
 * library that etcd rotates its log with. */
#include "rotation.h"

#include "chorad/json.h"
#include "internal.h"

#include <string.h>
#include <strings.h>

#define MIB (INT64_C(1) << 20)
#define DEFAULT_MIB 100
/* Upper bounds that prevent overflow when the values are multiplied. */
#define MIB_MAX (INT64_C(1) << 40)
#define DAYS_MAX (INT64_C(1) << 20)

static uint64_t clamp(struct json_object *value, int64_t max)
{
    int64_t n = json_object_get_int64(value);

    return n < 0 ? 0 : (uint64_t)(n > max ? max : n);
}

/* Returns the type that the field must have, or json_type_null if the field is
 * unknown. As in Go, case is ignored. */
static enum json_type read_rotation_field(struct log_rotation *out,
                                          const char *name,
                                          struct json_object *value)
{
    if (strcasecmp(name, "localtime") == 0) {
        out->local_time = json_object_get_boolean(value) != 0;
        return json_type_boolean;
    }
    if (strcasecmp(name, "compress") == 0) {
        out->compress = json_object_get_boolean(value) != 0;
        return json_type_boolean;
    }
    if (strcasecmp(name, "maxsize") == 0)
        out->max_bytes = clamp(value, MIB_MAX) * MIB;
    else if (strcasecmp(name, "maxage") == 0)
        out->max_age_days = clamp(value, DAYS_MAX);
    else if (strcasecmp(name, "maxbackups") == 0)
        out->max_backups = clamp(value, INT64_MAX);
    else
        return json_type_null;
    return json_type_int;
}

/* Reads a maxsize that is a string, such as "1GiB". */
static int read_rotation_size(struct log_rotation *out, const char *text,
                              struct errmsg *msg)
{
    struct errmsg why = {0};
    uint64_t mib;

    if (value_size(text, VALUE_MIB, &mib, &why) < 0)
        return err_set(msg, ERR_INVALID,
                       "invalid log rotation config: \"maxsize\": %s",
                       why.text);
    out->max_bytes = (mib < MIB_MAX ? mib : MIB_MAX) * MIB;
    return 0;
}

int rotation_parse(struct config *config, struct errmsg *msg)
{
    const char *text = config->log_rotation_config_json;
    struct json_object *object = json_read_strict(bytes_of(text, strlen(text)));
    struct log_rotation *out = &config->log_rotation;
    struct json_object_iter field;
    int err = 0;

    if (object == NULL)
        return err_set(msg, ERR_INVALID,
                       "improperly formatted log rotation config: "
                       "--log-rotation-config-json must be a JSON object such "
                       "as {\"maxsize\": 100}");
    *out = (struct log_rotation){0};
    json_object_object_foreachC(object, field)
    {
        enum json_type type = read_rotation_field(out, field.key, field.val);

        if (type == json_type_null)
            config_warn(config, "unknown log rotation field is ignored",
                        "field", field.key,
                        "The fields are maxsize, maxage, maxbackups, localtime "
                        "and compress. --log-outputs sets the file name.");
        else if (err == 0 && strcasecmp(field.key, "maxsize") == 0 &&
                 json_object_is_type(field.val, json_type_string))
            err =
                read_rotation_size(out, json_object_get_string(field.val), msg);
        else if (err == 0 && field.val != NULL &&
                 !json_object_is_type(field.val, type))
            err = err_set(
                msg, ERR_INVALID,
                "invalid log rotation config: \"%s\" must be %s", field.key,
                type == json_type_int ? "a whole number" : "true or false");
    }
    json_object_put(object);
    if (out->max_bytes == 0)
        out->max_bytes = DEFAULT_MIB * MIB;
    return err;
}
