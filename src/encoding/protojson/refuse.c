/* Builds parse errors with their line and column. */
#include "internal.h"

#include <string.h>

int refuse_at(struct reader *r, const uint8_t *at, const char *what)
{
    size_t line = 1;
    size_t column = 1;

    for (const uint8_t *p = r->begin; p < at; p++) {
        if (*p == '\n') {
            line++;
            column = 1;
        } else if ((*p & 0xc0) != 0x80) {
            column++;
        }
    }
    buf_printf(r->error, "proto: %s(line %zu:%zu): ", what, line, column);
    return ERR_INVALID;
}

int refuse_token(struct reader *r, const struct token *token)
{
    (void)refuse_at(r, token->raw.data, "syntax error ");
    buf_printf(r->error, "unexpected token ");
    buf_append(r->error, token->raw.data, token->raw.len);
    return ERR_INVALID;
}
