/* Declarations that the files of the HTTP/1.1 reader share. A function that
 * returns a fault returns NULL if the input is acceptable. */
#ifndef CHORAD_HTTP1_INTERNAL_H
#define CHORAD_HTTP1_INTERNAL_H

#include "chorad/http1.h"

static inline bool http1_is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t';
}

/* ---- parser.c ------------------------------------------------------------ */

/* Prepares the library for a new message. The first call allocates `parser`,
 * which the caller releases with free. */
void http1_parser_reset(struct http1_reader *r);
/* Passes one line with its CRLF, or at most `left` bytes of data, to the
 * library. Advances `part` from HTTP1_FIELDS onwards, and sets the members that
 * describe the head. Returns false if the library rejects the input. */
bool http1_parser_feed(struct http1_reader *r, struct bytes in);

/* ---- line.c -------------------------------------------------------------- */

/* Adds bytes from the start of `in`, which must not be empty, to the current
 * line, and adds their number to *used. Call it until the line is complete. */
const struct http1_fault *http1_line_read(struct http1_reader *r,
                                          struct bytes in, size_t *used);

/* ---- fields.c ------------------------------------------------------------ */

/* True for a character of a method or a field name (RFC 9110, 5.6.2). */
bool http1_is_token_char(uint8_t c);
/* Parses the complete current line, and stores the parts that callers need. */
const struct http1_fault *http1_line_parse(struct http1_reader *r);

/* ---- head.c -------------------------------------------------------------- */

extern const struct http1_fault http1_malformed;
extern const struct http1_fault http1_too_long;
extern const struct http1_fault http1_bad_name;

/* Validates a complete request head. */
const struct http1_fault *http1_head_fault(const struct http1_reader *r);
/* Returns the fault for a line that the library has rejected. */
const struct http1_fault *http1_syntax_fault(const struct http1_reader *r);

#endif
