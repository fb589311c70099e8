/* Describes the flags of a command.
 *
 * Each command has a struct of options and a list of flags, both beside its code. A row of the
 * list stores one flag in one field, whose type selects how the value is parsed:
 *
 *   {"top", FLAG_IN(usage_options, top), "N", "100", "Number of folders to list."},
 *
 * A row can also stand for a shared list, such as CONNECTION_FLAGS, whose values then go into
 * one field of the command's struct. The help and the completion follow the order of the rows. */
#ifndef CHORAD_CMD_FLAGS_H
#define CHORAD_CMD_FLAGS_H

#include "chorad/base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* ---- the types of fields, besides bool, uint64_t and const char * ---- */

/* A string with its origin: the default, a variable or the command line. */
struct flag_text {
    const char *text; /* NULL if it has no default and was not given */
    enum {
        FLAG_FROM_DEFAULT,
        FLAG_FROM_VARIABLE,
        FLAG_FROM_COMMAND_LINE
    } origin;
};

static inline bool flag_is_given(struct flag_text flag)
{
    return flag.origin == FLAG_FROM_COMMAND_LINE;
}

#define FLAG_LIST_MAX 16

/* The values of a flag that can be repeated. */
struct flag_list {
    const char *items[FLAG_LIST_MAX];
    size_t count;
};

#define SERVER_FLAGS_MAX 128

struct server_flag {
    const char *name; /* without dashes */
    const char *value;
};

/* The flags of the server that a command was given, in their order. */
struct server_flags {
    struct server_flag items[SERVER_FLAGS_MAX];
    size_t count;
};

/* ---- rows ---- */

enum flag_type {
    FLAG_IS_END,
    FLAG_IS_TEXT,
    FLAG_IS_TEXT_WITH_ORIGIN,
    FLAG_IS_LIST,
    FLAG_IS_BOOL,
    FLAG_IS_NUMBER,
    FLAG_IS_IGNORED,
    FLAG_IS_SHARED_LIST,
    FLAG_IS_SERVER_FLAGS,
};

struct flag {
    const char *name;
    enum flag_type type;
    size_t at;            /* the offset of the field */
    const char *value;    /* its placeholder in the help; NULL for a bool */
    const char *fallback; /* the default; without one, the field is zero */
    const char *help;
    char letter;          /* 0: none */
    bool is_positive;     /* a number must not be 0 */
    const char *variable; /* of the environment; it replaces the default */
    /* Added to the error for an extra argument, which may be the rest of this flag's value. */
    const char *quoting_advice;
    const struct flag *shared_list;
};

/* clang-format off */
#define FLAG_FIELD(options, field) (((struct options *)NULL)->field)
#define FLAG_TYPE_OF(value)                                                    \
    _Generic(value, const char *: FLAG_IS_TEXT,                                \
             struct flag_text: FLAG_IS_TEXT_WITH_ORIGIN,                       \
             struct flag_list: FLAG_IS_LIST,                                   \
             bool: FLAG_IS_BOOL, uint64_t: FLAG_IS_NUMBER)
/* Fails to compile unless the field has that type. */
#define FLAG_OFFSET(type, options, field)                                      \
    _Generic(&FLAG_FIELD(options, field),                                      \
             __typeof__(type) *: offsetof(struct options, field))

/* The second item of a row is one of these. FLAG_ALONE is for a shared list of one flag, whose
 * field is not a struct. FLAG_IGNORED takes a value and drops it. */
#define FLAG_IN(options, field)                                                \
    FLAG_TYPE_OF(FLAG_FIELD(options, field)), offsetof(struct options, field)
#define FLAG_ALONE(type) FLAG_TYPE_OF((type){0}), 0
#define FLAG_IGNORED FLAG_IS_IGNORED, 0

/* These are whole rows. */
#define FLAGS_SHARED(list, field_type, options, field)                         \
    {.type = FLAG_IS_SHARED_LIST, .shared_list = (list),                       \
     .at = FLAG_OFFSET(field_type, options, field)}
#define FLAGS_SHARED_IGNORED(list)                                             \
    {.type = FLAG_IS_SHARED_LIST, .shared_list = (list)}
#define SERVER_FLAGS(options, field)                                           \
    {.type = FLAG_IS_SERVER_FLAGS,                                             \
     .at = FLAG_OFFSET(struct server_flags, options, field)}
#define FLAGS_END {.type = FLAG_IS_END}
/* clang-format on */

/* ---- lists; a NULL list has no rows ---- */

#define COMMAND_FLAGS_MAX 64

/* All flags of a command, with the shared lists expanded. The last one is --help. */
struct flag_table {
    struct flag rows[COMMAND_FLAGS_MAX];
    size_t count;
    bool has_server_flags;
    size_t server_flags_at;
};

void flags_expand(const struct flag *list, struct flag_table *out);

/* Returns the field of `options` that receives the shared list, or NULL if `list` lacks it. */
void *flags_find_shared(const struct flag *list, void *options,
                        const struct flag *shared_list);

/* ---- values ---- */

/* Stores a value, which stays borrowed, in the flag's field. Returns false if it is invalid. */
bool flag_store(const struct flag *flag, void *options, struct flag_text value);

/* Reads a decimal number without a sign. */
bool flags_parse_number(const char *text, uint64_t *out);
/* Reads the value of a duration flag, which must be at least `min_ns`. */
int flags_read_duration(const char *flag, const char *text, int64_t min_ns,
                        int64_t *ns, struct errmsg *msg);
/* Reads the size of a limit, with or without a unit. */
int flags_read_limit(const char *text, uint64_t *bytes, struct errmsg *msg);

#endif
