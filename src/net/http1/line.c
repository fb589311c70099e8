/* Finds the end of each line of a message, and joins folded fields.
 *
 * This is the only place that interprets CR and LF. A line has no control
 * characters except tabs, so a CR that no LF follows is malformed everywhere
 * outside a body's data (RFC 9112, 2.2). A proxy could otherwise see other
 * lines, and so another end of the message. As in Go, the lines of the head may
 * end in a bare LF, but those that frame a chunk may not. */
#include "internal.h"

#include <string.h>

/* Returns the number of bytes before the first control character. */
static size_t line_text_len(struct bytes in)
{
    size_t n = 0;

    while (n < in.len &&
           ((in.data[n] >= ' ' && in.data[n] != 0x7f) || in.data[n] == '\t'))
        n++;
    return n;
}

/* Handles the byte after a line's text or after its CR. Returns false if the
 * byte cannot be part of the line's end. */
static bool read_line_end(struct http1_reader *r, uint8_t byte)
{
    bool after_cr = r->line_state == HTTP1_LINE_AFTER_CR;
    bool frames_chunk =
        r->part == HTTP1_CHUNK_SIZE || r->part == HTTP1_CHUNK_END;
    bool is_field = (r->part == HTTP1_FIELDS || r->part == HTTP1_TRAILERS) &&
                    r->line.len > 0;

    if (byte == '\r' && !after_cr)
        r->line_state = HTTP1_LINE_AFTER_CR;
    else if (byte == '\n' && (after_cr || !frames_chunk))
        r->line_state =
            is_field ? HTTP1_LINE_MAY_CONTINUE : HTTP1_LINE_COMPLETE;
    else
        return false;
    return true;
}

/* Of a chunk's extensions, only the first ";" is stored. */
static bool is_in_extensions(const struct http1_reader *r)
{
    return r->part == HTTP1_CHUNK_SIZE && r->line.len > 0 &&
           r->line.data[r->line.len - 1] == ';';
}

/* Returns how many more bytes may be read before a limit is exceeded. The stored
 * line is outside the memory budget, so only the head may be long. */
static size_t line_room(const struct http1_reader *r, bool is_head)
{
    size_t max = is_head               ? HTTP1_HEAD_MAX
                 : is_in_extensions(r) ? HTTP1_CHUNK_LINE_MAX
                                       : HTTP1_CHUNK_FRAMING_MAX;

    return max > r->lines_len ? max - r->lines_len : 0;
}

static void store_line_text(struct http1_reader *r, struct bytes text)
{
    const uint8_t *semicolon =
        r->part == HTTP1_CHUNK_SIZE ? memchr(text.data, ';', text.len) : NULL;

    if (semicolon != NULL)
        text.len = (size_t)(semicolon - text.data) + 1;
    if (!is_in_extensions(r))
        buf_append(&r->line, text.data, text.len);
}

const struct http1_fault *http1_line_read(struct http1_reader *r,
                                          struct bytes in, size_t *used)
{
    bool is_head = r->part == HTTP1_START || r->part == HTTP1_FIELDS;
    size_t room = line_room(r, is_head);
    size_t n = 0;

    /* A line that begins with white space continues the field (RFC 9112,
     * 5.2). */
    if (r->line_state == HTTP1_LINE_MAY_CONTINUE) {
        r->line_state =
            http1_is_blank(in.data[0]) ? HTTP1_LINE_OPEN : HTTP1_LINE_COMPLETE;
        return NULL;
    }
    if (room == 0)
        return is_head ? &http1_too_long : &http1_malformed;
    if (in.len > room)
        in.len = room;
    if (r->line_state == HTTP1_LINE_OPEN && r->part != HTTP1_CHUNK_END)
        n = line_text_len(in);
    if (n > 0) {
        store_line_text(r, bytes_of(in.data, n));
        r->begun = true;
    }
    if (n < in.len && !read_line_end(r, in.data[n++]))
        return &http1_malformed;
    r->lines_len += n;
    *used += n;
    return NULL;
}
