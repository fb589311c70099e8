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
/* In decimal digits, as a text. */
void json_out_id(struct json_object *object, const char *name, uint64_t id);
/* Under `name`, or as base64 under `name64` where it isn't UTF-8. */
void json_out_bytes(struct json_object *object, const char *name,
                    const char *name64, struct bytes b);
/* A new list, or object, that belongs to `object`. */
struct json_object *json_out_list(struct json_object *object, const char *name);
struct json_object *json_out_object(struct json_object *object,
                                    const char *name);
struct json_object *json_out_item(struct json_object *list);
/* A list of numbers from 0 on, to three decimals below 100 and whole from there on; null
 * for NAN. Takes no more memory than its text. */
void json_out_numbers(struct json_object *object, const char *name,
                      const float *numbers, size_t n);
/* The first `max` bytes of a value, as "v"; no character is cut. */
void json_out_piece(struct json_object *row, struct bytes value, size_t max);
/* A range of keys as etcd's requests have it: k and end. */
void json_out_span(struct json_object *range, struct span span);
/* A key's row: all but k. `record`: the stored one, or empty. */
void json_out_version(struct json_object *row, const struct mvcc_kv *kv);

/* Appends the text, without space. */
void json_out_json(struct buf *out, struct json_object *object);

#endif
