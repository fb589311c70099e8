/* Writes JSON strings byte for byte as the Go libraries in etcd do. Pure. */
#ifndef CHORAD_BASE_JSON_STRING_H
#define CHORAD_BASE_JSON_STRING_H

#include "chorad/base/mem.h"

enum json_style {
    JSON_PLAIN,     /* protojson */
    JSON_HTML_SAFE, /* encoding/json: followed by json_escape_html */
    JSON_LOG,       /* zap: \u0008 and \u000c instead of \b and \f */
};

/* Appends `text` with quotes and escapes. Each byte that is not valid UTF-8 is
 * written as \ufffd, and the result is then false. */
bool json_append_string(struct buf *out, struct bytes text,
                        enum json_style style);

/* Escapes <, >, &, U+2028 and U+2029 in the JSON text from offset `from` on. */
void json_escape_html(struct buf *json, size_t from);

/* Returns the first control character, quote, backslash or non-ASCII byte, or
 * `end`. */
const uint8_t *json_skip_plain(const uint8_t *at, const uint8_t *end);

#endif
