/* Declares the flag table and the operations on one flag. */
#ifndef CHORAD_CONFIG_FLAGS_H
#define CHORAD_CONFIG_FLAGS_H

#include <stdbool.h>
#include <stddef.h>

#include "chorad/config.h"

/* XX(type, C type of the field). Go's flag package and etcd's pkg/flags give
 * the rules of each. */
#define FLAG_TYPE_MAP(XX)                                                      \
    XX(STR, char *)                                                            \
    XX(BOOL, bool)                                                             \
    XX(INT, int64_t)                                                           \
    XX(UINT, uint64_t)                                                         \
    XX(U64, uint64_t)                                                          \
    XX(U32, uint32_t)                                                          \
    XX(DURATION, int64_t)                                                      \
    XX(PERIOD, int64_t)       /* chorad's own durations, which can be days */  \
    XX(BYTES, uint64_t)       /* a size, which can have a unit */              \
    XX(MIB, uint64_t)         /* the same in MiB, rounded up */                \
    XX(SIGNED_BYTES, int64_t) /* a size, or a negative number */               \
    XX(URLS, struct url_list)                                                  \
    XX(ORIGINS, struct config_strs) /* URLs or "*" */                          \
    XX(STRS, struct config_strs)    /* in the order given */                   \
    XX(USTRS, struct config_strs)   /* sorted, each once */                    \
    XX(STATE, char *)               /* new, existing */                        \
    XX(FALLBACK, char *)            /* exit, proxy */                          \
    XX(V2DEPR, char *)              /* several stages */                       \
    XX(GATES, struct config_gates)                                             \
    XX(IGNORED, bool) /* accepted and ignored; no field */

enum flag_type {
#define XX(type, ctype) FLAG_##type,
    FLAG_TYPE_MAP(XX)
#undef XX
};

enum flag_status {
    FLAG_FULL,
    FLAG_NO_EFFECT,
    FLAG_SILENT,
    /* The rest are flags of older etcd versions (see legacy.def). */
    FLAG_RENAMED,
    FLAG_GATE,
    FLAG_REMOVED,
};

struct flag {
    const char *name;
    enum flag_type type;
    enum flag_status status;
    size_t offset; /* of the field in struct config */
    const char *def;
    const char *yaml; /* path in the file; "": the name; NULL: not in a file */
    const char *note; /* legacy only: the successor, the gate or the advice */
};

extern const struct flag flag_table[];
extern const size_t flag_count;

/* Returns the flag with that name, or NULL. `name` need not be NUL-terminated. */
const struct flag *flag_find(const char *name, size_t len);

static inline size_t flag_index(const struct flag *flag)
{
    return (size_t)(flag - flag_table);
}

static inline bool flag_is_legacy(const struct flag *flag)
{
    return flag->status >= FLAG_RENAMED;
}

static inline bool flag_is_size(const struct flag *flag)
{
    return flag->type == FLAG_BYTES || flag->type == FLAG_SIGNED_BYTES ||
           flag->type == FLAG_MIB;
}

static inline void *flag_field(const struct flag *flag, struct config *config)
{
    if (flag_is_legacy(flag))
        return &config->legacy[flag_index(flag)];
    return (char *)config + flag->offset;
}

/* The flag's path in the configuration file, or NULL if it has none. */
static inline const char *flag_key(const struct flag *flag)
{
    return flag->yaml != NULL && flag->yaml[0] == '\0' ? flag->name
                                                       : flag->yaml;
}

/* Whether the value must be kept out of the log. */
bool flag_is_secret(const struct flag *flag);

/* Exchanges the values of a legacy flag and another flag of the same type. */
void flag_swap(const struct flag *legacy, const struct flag *other,
               struct config *config);

/* Returns whether the flag may be given without a value. */
bool flag_is_bool(const struct flag *flag);

/* Sets the field from text, and does not change config->set. ERR_INVALID, with
 * the message of Go's or etcd's parser, leaves the field unchanged. For a
 * duration, or a malformed size or integer other than a U32, a second line of the
 * message gives the expected form. */
int flag_set(const struct flag *flag, struct config *config, const char *text,
             struct errmsg *msg);

/* Frees what the field owns. */
void flag_clear(const struct flag *flag, struct config *config);

/* Whether the field holds the same value in both. */
bool flag_equal(const struct flag *flag, struct config *a, struct config *b);

#endif
