/* Reads untrusted JSON with json-c. Unreadable input gives NULL or zero and
 * never aborts. Texts are limited to INT_MAX bytes and in depth.
 *
 * The caller releases a parsed value with json_object_put. Members that are
 * looked up in it are borrowed from it. Pure. */
#ifndef CHORAD_JSON_H
#define CHORAD_JSON_H

#include "chorad/base/mem.h"

#include <json-c/json.h>
#include <stdint.h>

/* Parses the first value in `text`; NULL if it is not of `type`. Uses json-c's
 * lenient defaults and ignores trailing text. Intended for responses of other
 * members and for data that etcd has stored. */
struct json_object *json_read(struct bytes text, enum json_type type);
/* Like json_read, but with a nesting limit of `depth` instead of 32. */
struct json_object *json_read_deep(struct bytes text, enum json_type type,
                                   int depth);
/* Parses `text` in json-c's strict mode. Returns NULL unless it is exactly one
 * object, with optional white space around it. */
struct json_object *json_read_strict(struct bytes text);

/* Returns the member `name`; NULL if it is missing or not of `type`, or if
 * `object` is not an object. */
struct json_object *json_member(const struct json_object *object,
                                const char *name, enum json_type type);
/* Returns the member `name` as an integer; 0 if it is missing, because Go omits
 * zero values. */
int64_t json_int64(const struct json_object *object, const char *name);

#endif
