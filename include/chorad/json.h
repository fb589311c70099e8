/* Reads untrusted JSON with json-c. Unreadable input gives NULL or zero and
 * never aborts. Texts are limited to INT_MAX bytes and in depth.
 *
 * Objects come with a reference that the caller gives back by json_object_put;
 * what a function finds inside one is borrowed from it. Pure. */
#ifndef CHORAD_JSON_H
#define CHORAD_JSON_H

#include "chorad/base/mem.h"

#include <json-c/json.h>
#include <stdint.h>

/* The value that `text` begins with, NULL where it isn't of that type. Takes
 * what json-c takes by default, and what follows the value isn't looked at:
 * answers of other members, and what etcd has stored. */
struct json_object *json_read(struct bytes text, enum json_type type);
/* The same with up to `depth` values inside each other, instead of 32. */
struct json_object *json_read_deep(struct bytes text, enum json_type type,
                                   int depth);
/* The object that is the whole of `text` but for space around it, read as
 * strictly as json-c can; NULL for all else. */
struct json_object *json_read_strict(struct bytes text);

/* The member `name` of an object, NULL where there is none of that type or
 * `object` is no object. */
struct json_object *json_member(const struct json_object *object,
                                const char *name, enum json_type type);
/* Its number, 0 where there is none: Go leaves zeros out. */
int64_t json_int64(const struct json_object *object, const char *name);

#endif
