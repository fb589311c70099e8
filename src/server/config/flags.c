/* Builds the flag table from flags.def and legacy.def, and parses, compares and
 * frees flag values. */
#include "flags.h"

#include "chorad/base/check.h"
#include "chorad/base/defaults.h"
#include "chorad/base/duration.h"
#include "chorad/base/mem.h"
#include "chorad/base/quote.h"
#include "chorad/base/url.h"
#include "gates.h"
#include "internal.h"

#include <stdlib.h>
#include <string.h>

#define GROUP(title)
#define SAME ""
#define NONE NULL

/* Asserts that each row's type matches its field's C type. A mismatch could
 * overwrite the following fields. */
#define XX(type, ctype) typedef ctype field_##type;
FLAG_TYPE_MAP(XX)
#undef XX
#define FLAG(name, type, field, def, status, yaml, help)                       \
    _Static_assert(__builtin_types_compatible_p(                               \
                       __typeof__(((struct config *)0)->field), field_##type), \
                   "wrong type in flags.def: " name);
#include "flags.def"
#undef FLAG

#define FLAG(name, type, field, def, status, yaml, help)                       \
    {name, FLAG_##type, FLAG_##status, offsetof(struct config, field),         \
     def,  yaml,        NULL},
#define LEGACY(name, type, status, yaml, note)                                 \
    {name, FLAG_##type, FLAG_##status, 0, NULL, yaml, note},
#define RENAMED(name, type, successor)                                         \
    LEGACY(name, type, RENAMED, SAME, successor)
#define GATE(name, gate) LEGACY(name, BOOL, GATE, SAME, gate)
#define REMOVED(name, type, advice) LEGACY(name, type, REMOVED, SAME, advice)
#define IGNORED(name)                                                          \
    LEGACY(name, IGNORED, REMOVED, NONE, "No effect: it is a flag of etcd 0.4.")

/* clang-format off */
const struct flag flag_table[] = {
#include "flags.def"
    FLAG("config-file", STR, config_file, "", FULL, NONE, "")
    FLAG("version", BOOL, version, "false", FULL, NONE, "")
#include "legacy.def"
    /* etcd still accepts these, so that old unit files work. The "test." flags
     * are for its coverage tests. */
    IGNORED("cluster-active-size") IGNORED("cluster-remove-delay")
    IGNORED("cluster-sync-interval") IGNORED("config") IGNORED("force")
    IGNORED("max-result-buffer") IGNORED("max-retry-attempts")
    IGNORED("peer-heartbeat-interval") IGNORED("peer-election-timeout")
    IGNORED("retry-interval") IGNORED("snapshot") IGNORED("v") IGNORED("vv")
    IGNORED("test.coverprofile") IGNORED("test.outputdir")
};
/* clang-format on */
#undef GROUP
#undef SAME
#undef NONE
#undef FLAG
#undef LEGACY
#undef RENAMED
#undef GATE
#undef REMOVED
#undef IGNORED

const size_t flag_count = sizeof(flag_table) / sizeof(flag_table[0]);
_Static_assert(sizeof(flag_table) / sizeof(flag_table[0]) <= CONFIG_FLAGS_MAX,
               "config->set is too short");

const struct flag *flag_find(const char *name, size_t len)
{
    for (size_t i = 0; i < flag_count; i++) {
        if (strncmp(flag_table[i].name, name, len) == 0 &&
            flag_table[i].name[len] == '\0')
            return &flag_table[i];
    }
    return NULL;
}

bool flag_is_bool(const struct flag *flag)
{
    return flag->type == FLAG_BOOL || flag->type == FLAG_IGNORED;
}

/* All removed flags count as secret, because the URLs of the v2 discovery flags
 * among them can contain credentials. */
bool flag_is_secret(const struct flag *flag)
{
    return flag_is_legacy(flag)
               ? flag->status == FLAG_REMOVED
               : strcmp(flag->name, "discovery-password") == 0 ||
                     strcmp(flag->name, "discovery-user") == 0;
}

void flag_swap(const struct flag *legacy, const struct flag *other,
               struct config *config)
{
    static const size_t sizes[] = {
#define XX(type, ctype) sizeof(ctype),
        FLAG_TYPE_MAP(XX)
#undef XX
    };
    union config_legacy value = config->legacy[flag_index(legacy)];
    size_t size = sizes[legacy->type];

    CHECK(legacy->type == other->type);
    CHECK(size <= sizeof(value));
    memcpy(flag_field(legacy, config), flag_field(other, config), size);
    memcpy(flag_field(other, config), &value, size);
}

/* Go's flag package reports only these two errors for a number or a boolean. */
static int number_error(int err, struct errmsg *msg)
{
    if (err == 0)
        return 0;
    return err_set(msg, ERR_INVALID, "%s",
                   err == ERR_TOOBIG ? "value out of range" : "parse error");
}

/* Integer flags accept no unit suffix, so the advice names the unit that the
 * flag counts in. */
static int integer_error(const struct flag *flag, int err, struct errmsg *msg)
{
    static const char *const units[][2] = {
        {"heartbeat-interval", " of milliseconds"},
        {"election-timeout", " of milliseconds"},
        {"auth-token-ttl", " of seconds"},
        {"cert-validity", " of years"}};
    const char *unit = "";

    if (err != ERR_INVALID)
        return number_error(err, msg);
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
        if (strstr(flag->name, units[i][0]) != NULL)
            unit = units[i][1];
    return err_set(msg, err,
                   "parse error\nExpected a whole number%s, in digits only.",
                   unit);
}

/* Only a plain number can be negative. */
static int set_signed_size(int64_t *field, const char *text, struct errmsg *msg)
{
    uint64_t bytes;
    int err = value_int(text, field);

    if (err != ERR_INVALID)
        return number_error(err, msg);
    /* The text is no plain number, so a valid size is below 8 EiB. */
    err = value_size(text, VALUE_BYTES, &bytes, msg);
    if (err == 0)
        *field = (int64_t)bytes;
    return err;
}

static int set_duration(const struct flag *flag, int64_t *field,
                        const char *text, struct errmsg *msg)
{
    bool days = flag->type == FLAG_PERIOD;

    if ((days ? duration_parse_days : duration_parse)(text, field) == 0)
        return 0;
    return err_set(
        msg, ERR_INVALID, "parse error\nExpected a duration such as %s.",
        days ? DURATION_EXAMPLES ", up to 290 years" : VALUE_DURATION_EXAMPLES);
}

/* etcd has its own flag type for uint32 values, which reports strconv's
 * message. */
static int set_u32(uint32_t *field, const char *text, struct errmsg *msg)
{
    uint64_t n;
    int err = value_uint(text, 32, &n);
    char *quoted;

    if (err == 0) {
        *field = (uint32_t)n;
        return 0;
    }
    quoted = quote_text(text);
    err_set(msg, ERR_INVALID, "strconv.ParseUint: parsing %s: %s", quoted,
            err == ERR_TOOBIG ? "value out of range" : "invalid syntax");
    free(quoted);
    return ERR_INVALID;
}

/* As in etcd, an empty value leaves the list unchanged. */
static int set_urls(struct url_list *field, const char *text,
                    struct errmsg *msg)
{
    return text[0] == '\0' ? 0 : urls_parse(field, text, msg);
}

/* "*" is added to the current origins. A list of URLs replaces them, unless it
 * is a single URL that is already among them. */
static int set_origins(struct config_strs *field, const char *text,
                       struct errmsg *msg)
{
    struct url_list urls = {0};
    int err;

    if (strcmp(text, "*") == 0 || strs_has(field, text)) {
        if (!strs_has(field, text))
            strs_add(field, text, strlen(text));
        strs_unique(field);
        return 0;
    }
    err = urls_parse(&urls, text, msg);
    if (err < 0)
        return err;
    strs_close(field);
    for (size_t i = 0; i < urls.n; i++)
        strs_add(field, urls.items[i].text, strlen(urls.items[i].text));
    urls_close(&urls);
    return 0;
}

/* Replaces the previous list. An empty value clears it. */
static void set_strs(struct config_strs *field, const char *text, bool unique)
{
    strs_close(field);
    if (text[0] == '\0')
        return;
    strs_split(field, text);
    if (unique)
        strs_unique(field);
}

/* Accepts one of two words. As in etcd, the error is only "invalid value". */
static int set_choice(char **field, const char *text, const char *first,
                      const char *second, struct errmsg *msg)
{
    if (strcmp(text, first) != 0 && strcmp(text, second) != 0)
        return err_set(msg, ERR_INVALID, "invalid value");
    value_str(field, text);
    return 0;
}

/* As in etcd, the value is validated but has no effect, so that old command
 * lines still work. */
static int set_v2_deprecation(char **field, const char *text,
                              struct errmsg *msg)
{
    static const char *const stages[] = {"not-yet", "write-only",
                                         "write-only-skip-check",
                                         "write-only-drop-data", "gone"};
    struct config_strs given = {0};
    int err = 0;

    strs_split(&given, text);
    for (size_t i = 0; i < given.n && err == 0; i++) {
        bool known = false;

        for (size_t j = 0; j < sizeof(stages) / sizeof(stages[0]); j++)
            known = known || strcmp(given.items[i], stages[j]) == 0;
        if (!known) {
            char *quoted = quote_text(given.items[i]);

            err = err_set(msg, ERR_INVALID, "invalid value %s", quoted);
            free(quoted);
        }
    }
    strs_close(&given);
    if (err == 0)
        value_str(field, text);
    return err;
}

int flag_set(const struct flag *flag, struct config *config, const char *text,
             struct errmsg *msg)
{
    void *field = flag_field(flag, config);

    switch (flag->type) {
    case FLAG_STR:
        value_str(field, text);
        return 0;
    case FLAG_BOOL:
        return number_error(value_bool(text, field), msg);
    case FLAG_INT:
        return integer_error(flag, value_int(text, field), msg);
    case FLAG_UINT:
    case FLAG_U64:
        return integer_error(flag, value_uint(text, 64, field), msg);
    case FLAG_U32:
        return set_u32(field, text, msg);
    case FLAG_DURATION:
    case FLAG_PERIOD:
        return set_duration(flag, field, text, msg);
    case FLAG_BYTES:
        return value_size(text, VALUE_BYTES, field, msg);
    case FLAG_MIB:
        return value_size(text, VALUE_MIB, field, msg);
    case FLAG_SIGNED_BYTES:
        return set_signed_size(field, text, msg);
    case FLAG_URLS:
        return set_urls(field, text, msg);
    case FLAG_ORIGINS:
        return set_origins(field, text, msg);
    case FLAG_STRS:
    case FLAG_USTRS:
        set_strs(field, text, flag->type == FLAG_USTRS);
        return 0;
    case FLAG_STATE:
        return set_choice(field, text, "new", "existing", msg);
    case FLAG_FALLBACK:
        return set_choice(field, text, "exit", "proxy", msg);
    case FLAG_V2DEPR:
        return set_v2_deprecation(field, text, msg);
    case FLAG_GATES:
        return gates_set(field, text, msg);
    case FLAG_IGNORED:
        return 0;
    }
    return 0;
}

/* Numbers, booleans and gates are stored inline and own no memory. */
void flag_clear(const struct flag *flag, struct config *config)
{
    void *field = flag_field(flag, config);

    switch (flag->type) {
    case FLAG_STR:
    case FLAG_STATE:
    case FLAG_FALLBACK:
    case FLAG_V2DEPR:
        free(*(char **)field);
        *(char **)field = NULL;
        break;
    case FLAG_URLS:
        urls_close(field);
        break;
    case FLAG_ORIGINS:
    case FLAG_STRS:
    case FLAG_USTRS:
        strs_close(field);
        break;
    default:
        break;
    }
}

/* Compares the parsed values, not the text that they came from. */
bool flag_equal(const struct flag *flag, struct config *a, struct config *b)
{
    void *left = flag_field(flag, a);
    void *right = flag_field(flag, b);

    switch (flag->type) {
    case FLAG_STR:
    case FLAG_STATE:
    case FLAG_FALLBACK:
    case FLAG_V2DEPR:
        return strcmp(*(char **)left, *(char **)right) == 0;
    case FLAG_BOOL:
        return *(bool *)left == *(bool *)right;
    case FLAG_INT:
    case FLAG_DURATION:
    case FLAG_PERIOD:
    case FLAG_BYTES:
    case FLAG_MIB:
    case FLAG_SIGNED_BYTES:
    case FLAG_UINT:
    case FLAG_U64:
        return memcmp(left, right, sizeof(int64_t)) == 0;
    case FLAG_U32:
        return *(uint32_t *)left == *(uint32_t *)right;
    case FLAG_URLS:
        return urls_equal(left, right);
    case FLAG_ORIGINS:
    case FLAG_STRS:
    case FLAG_USTRS:
        return strs_equal(left, right);
    case FLAG_GATES:
        return memcmp(((struct config_gates *)left)->on,
                      ((struct config_gates *)right)->on,
                      sizeof(((struct config_gates *)left)->on)) == 0;
    case FLAG_IGNORED:
        return true;
    }
    return true;
}
