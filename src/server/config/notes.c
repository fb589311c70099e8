/* Queues log lines about the settings until the log is configured. */
#include "chorad/config.h"

#include "chorad/base/mem.h"

#include <stdarg.h>

#define WARNINGS_MAX 100

void config_note(struct config *config, enum log_level level, const char *msg,
                 const char *key, const char *value)
{
    config->notes = mem_realloc(config->notes, (config->n_notes + 1) *
                                                   sizeof(config->notes[0]));
    config->notes[config->n_notes++] = (struct config_note){
        .level = level,
        .msg = mem_strdup(msg),
        .key = key == NULL ? NULL : mem_strdup(key),
        .value = key == NULL ? NULL : mem_strdup(value),
    };
}

bool config_can_warn(const struct config *config)
{
    return config->n_warnings <= WARNINGS_MAX;
}

void config_warn(struct config *config, const char *msg, const char *key,
                 const char *value, const char *fmt, ...)
{
    char advice[512];
    va_list args;

    if (!config_can_warn(config))
        return;
    if (config->n_warnings++ == WARNINGS_MAX) {
        config_note(config, LOG_WARN,
                    "further warnings about the configuration are omitted",
                    NULL, NULL);
        return;
    }
    va_start(args, fmt);
    (void)vsnprintf(advice, sizeof(advice), fmt, args);
    va_end(args);
    config_note(config, LOG_WARN, msg, key, value);
    config->notes[config->n_notes - 1].advice = mem_strdup(advice);
}
