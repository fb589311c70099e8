/* Describes a flag to the code that copies or compares the members' settings. */
#include "flags.h"

#include "chorad/base/duration.h"
#include "chorad/base/mem.h"
#include "gates.h"
#include "sources.h"

#include <inttypes.h>
#include <string.h>

enum config_scope config_flag_scope(const char *name)
{
    static const struct {
        const char *name;
        enum config_scope scope;
    } marked[] = {
#define GROUP(title)
#define FLAG(...)
#define COPIED_FLAG(name, ...) {name, CONFIG_SCOPE_COPIED},
#define SHARED_FLAG(name, ...) {name, CONFIG_SCOPE_SHARED},
#include "flags.def"
#undef GROUP
#undef FLAG
    };

    for (size_t i = 0; i < sizeof(marked) / sizeof(marked[0]); i++)
        if (strcmp(marked[i].name, name) == 0)
            return marked[i].scope;
    return CONFIG_SCOPE_HOST;
}

char *config_flag_variable(const char *name)
{
    return env_name(flag_find(name, strlen(name)));
}

static char *strs_text(const struct config_strs *strs)
{
    struct buf out = {0};

    for (size_t i = 0; i < strs->n; i++)
        buf_printf(&out, "%s%s", i > 0 ? "," : "", strs->items[i]);
    buf_append(&out, "", 1);
    return (char *)out.data;
}

static char *gates_text(const struct config_gates *gates)
{
    struct buf out = {0};

    for (size_t i = 0; i < CONFIG_GATE_COUNT; i++)
        if (gates->given[i])
            buf_printf(&out, "%s%s=%s", out.len > 0 ? "," : "", gates_name(i),
                       gates->on[i] ? "true" : "false");
    buf_append(&out, "", 1);
    return (char *)out.data;
}

char *config_flag_text(const struct config *config, const char *name)
{
    const struct flag *flag = flag_find(name, strlen(name));
    const void *value = (const char *)config + flag->offset;
    char duration[DURATION_TEXT_SIZE];

    switch (flag->type) {
    case FLAG_STR:
    case FLAG_STATE:
    case FLAG_FALLBACK:
    case FLAG_V2DEPR:
        return mem_strdup(*(char *const *)value);
    case FLAG_BOOL:
        return mem_strdup(*(const bool *)value ? "true" : "false");
    case FLAG_INT:
    case FLAG_SIGNED_BYTES:
        return mem_printf("%" PRId64, *(const int64_t *)value);
    case FLAG_UINT:
    case FLAG_U64:
    case FLAG_BYTES:
    case FLAG_MIB:
        return mem_printf("%" PRIu64, *(const uint64_t *)value);
    case FLAG_U32:
        return mem_printf("%" PRIu32, *(const uint32_t *)value);
    case FLAG_DURATION:
    case FLAG_PERIOD:
        (void)duration_format(duration, *(const int64_t *)value);
        return mem_strdup(duration);
    case FLAG_URLS:
        return urls_join(value, "");
    case FLAG_ORIGINS:
    case FLAG_STRS:
    case FLAG_USTRS:
        return strs_text(value);
    case FLAG_GATES:
        return gates_text(value);
    case FLAG_IGNORED:
        break;
    }
    return mem_strdup("");
}

char *config_flag_plain_value(const char *name, const char *text)
{
    const struct flag *flag = flag_find(name, strlen(name));
    struct config config = {0};

    if (!flag_is_size(flag) || flag_set(flag, &config, text, NULL) < 0)
        return mem_strdup(text);
    return config_flag_text(&config, name);
}
