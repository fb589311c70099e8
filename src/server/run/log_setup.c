/* Configures the server log and writes the lines queued while the settings were
 * read. */
#include "log_setup.h"

#include "chorad/base/log.h"
#include "chorad/server.h"

#include <string.h>

int server_log_setup(const struct config *config, struct errmsg *msg)
{
    const struct config_strs *outputs = &config->log_outputs;
    size_t bad = 0;
    int level = log_level_parse(config->log_level);
    const char *const *names = (const char *const *)outputs->items;
    int err = config->enable_log_rotation
                  ? logrotate_set_outputs(names, outputs->n,
                                          &config->log_rotation, &bad)
                  : log_set_outputs(names, outputs->n, &bad);

    if (err < 0)
        return err_set(
            msg, err,
            "failed to open log output \"%s\": %s; check --log-outputs",
            bad < outputs->n ? outputs->items[bad] : "", err_text(err));
    log_set_json(strcmp(config->log_format, "console") != 0);
    log_set_level(level < 0 ? LOG_INFO : (enum log_level)level);
    return 0;
}

void server_log_notes(const struct config *config)
{
    /* The notes were queued because the server log was not set up while the
     * settings were read. */
    for (size_t i = 0; i < config->n_notes; i++) {
        const struct config_note *note = &config->notes[i];
        struct log_field fields[2] = {0};
        size_t n = 0;

        if (note->key != NULL)
            fields[n++] = LOG_STR(note->key, note->value);
        if (note->advice != NULL)
            fields[n++] = LOG_STR("advice", note->advice);
        if (note->level >= log_level())
            log_write(note->level, __FILE__, __LINE__, note->msg, fields, n);
    }
}

void server_log_failure(enum log_level level, const char *text,
                        const struct errmsg *msg)
{
    struct errmsg copy = *msg;
    char *advice = copy.text;
    const char *error = strsep(&advice, "\n");
    const struct log_field fields[] = {
        LOG_STR("error", error),
        LOG_STR("advice", advice != NULL ? advice : "")};

    if (level >= log_level())
        log_write(level, __FILE__, __LINE__, text, fields,
                  advice != NULL ? 2 : 1);
}

int server_reject_settings(const struct config *config,
                           const struct errmsg *msg)
{
    server_log_notes(config);
    server_log_failure(LOG_WARN, "failed to verify flags", msg);
    return SERVER_EXIT_SETTING;
}
