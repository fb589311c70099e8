/* Quotes text for messages. */
#ifndef CHORAD_BASE_QUOTE_H
#define CHORAD_BASE_QUOTE_H

#include "chorad/base/mem.h"

/* Appends the bytes as Go's strconv.Quote does. Beyond ASCII, it escapes only what
 * quote_is_printable rejects. */
void quote_like_go(struct buf *out, struct bytes bytes);

/* Returns `text` as quote_like_go writes it. The caller frees the result. */
char *quote_text(const char *text);

/* Whether the bytes are UTF-8 that a terminal shows as it is: no control
 * characters, and none that are invisible or change the writing direction. */
bool quote_is_printable(struct bytes bytes);

/* Returns the length of the first character, or 0 if it is not printable. `left` is at least 1. */
size_t quote_printable_length(const uint8_t *at, size_t left);

/* Appends the bytes in double quotes. Each unprintable byte becomes \xNN. */
void quote_bytes(struct buf *out, struct bytes bytes);

/* Appends the bytes as text from which they can be recovered: each unprintable byte, backslash
 * and double quote becomes \xNN. */
void quote_escape(struct buf *out, struct bytes bytes);
/* Returns that text in the arena. */
char *quote_escape_text(struct arena *arena, struct bytes bytes);

/* A name that was given for a login, in the forms that may be logged or printed. */
struct quoted_login {
    char *user;   /* as by quote_escape_text, but only up to the cut */
    char *marked; /* the same, followed by ":..." if it was cut */
};
/* Cuts the name at its first colon unless it is known to be a user's, because clients send
 * "user:password" as the name by mistake. The texts are in the arena. */
struct quoted_login quote_login(struct arena *arena, struct bytes name,
                                bool is_user);

/* Appends the bytes as one shell word, quoted only if necessary. Unprintable
 * bytes use the $'\xNN' form of bash. */
void quote_shell_word(struct buf *out, struct bytes bytes);
/* Returns that word. The caller frees the result. */
char *quote_shell_text(struct bytes bytes);

#endif
