/* Appends JSON without white space to a buffer, in the order of the calls. Pure.
 *
 * Each function writes one value, preceded by a comma where one is needed. `name` is its
 * name inside an object, and NULL inside an array or at the top. The caller ends every
 * object and array that it begins. Code that must read, change or indent its JSON after
 * building it uses json-c instead. */
#ifndef CHORAD_BASE_JSON_WRITER_H
#define CHORAD_BASE_JSON_WRITER_H

#include "chorad/base/json_string.h"

/* Initialize with {.out = buffer}. The buffer is borrowed. */
struct json_writer {
    struct buf *out;
    enum json_style style; /* of the strings */
    bool after_value;
};

void json_begin_object(struct json_writer *w, const char *name);
void json_end_object(struct json_writer *w);
void json_begin_array(struct json_writer *w, const char *name);
void json_end_array(struct json_writer *w);

/* Invalid UTF-8 becomes U+FFFD. */
void json_write_bytes(struct json_writer *w, const char *name,
                      struct bytes text);
void json_write_string(struct json_writer *w, const char *name,
                       const char *text);
/* Writes a printable key as the field `name`, and any other key as `name64`, in base64. */
void json_write_key(struct json_writer *w, const char *name, const char *name64,
                    struct bytes key);
/* Writes an array. `list` ends with NULL; a NULL list is empty. */
void json_write_strings(struct json_writer *w, const char *name,
                        const char *const *list);
void json_write_u64(struct json_writer *w, const char *name, uint64_t n);
void json_write_i64(struct json_writer *w, const char *name, int64_t n);
/* Writes a string of at least `digits` lowercase hexadecimal digits. */
void json_write_hex(struct json_writer *w, const char *name, uint64_t n,
                    int digits);
/* Writes 17 digits and an exponent, so that it is read back unchanged and never as an
 * integer. `n` must be finite. */
void json_write_double(struct json_writer *w, const char *name, double n);
void json_write_bool(struct json_writer *w, const char *name, bool value);
void json_write_null(struct json_writer *w, const char *name);

#endif
