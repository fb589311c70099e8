/* Adds fields to JSON responses, using json-c. Field names must be string
 * literals and unique within an object. Performs no I/O. */
#ifndef CHORAD_CONSOLE_JSON_OUT_H
#define CHORAD_CONSOLE_JSON_OUT_H

#include "chorad/json.h"
#include "chorad/mvcc.h"
#include "spans.h"

void json_out_int(struct json_object *object, const char *name, int64_t value);
void json_out_true(struct json_object *object, const char *name, bool value);
void json_out_text(struct json_object *object, const char *name,
                   const char *text);
/* Adds the id as a decimal string. */
void json_out_id(struct json_object *object, const char *name, uint64_t id);
/* Adds the bytes as `name`, or in base64 as `name64` if they are not UTF-8. */
void json_out_bytes(struct json_object *object, const char *name,
                    const char *name64, struct bytes b);
/* These add and return a new array or object, which its parent owns. */
struct json_object *json_out_list(struct json_object *object, const char *name);
struct json_object *json_out_object(struct json_object *object,
                                    const char *name);
struct json_object *json_out_item(struct json_object *list);
/* Adds an array of non-negative numbers, with three decimals below 100 and none from
 * 100 up. NAN becomes null. Uses only as much memory as its text. */
void json_out_numbers(struct json_object *object, const char *name,
                      const float *numbers, size_t n);
/* Adds at most `max` bytes of a value as "v", without splitting a UTF-8 character. */
void json_out_piece(struct json_object *row, struct bytes value, size_t max);
/* Adds a key range as "k" and "end", with the conventions of etcd's requests. */
void json_out_span(struct json_object *range, struct span span);
/* Adds "mod", "created" and "version". If kv->record is set, also adds "size" and
 * any "lease". */
void json_out_version(struct json_object *row, const struct mvcc_kv *kv);

/* Appends the object as JSON without white space. */
void json_out_json(struct buf *out, struct json_object *object);

#endif
