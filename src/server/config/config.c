/* Loads the settings from a configuration file if one is named, and otherwise
 * from flags and environment variables. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/mem.h"
#include "chorad/base/url.h"
#include "chorad/config.h"
#include "flags.h"
#include "gates.h"
#include "legacy.h"
#include "mistakes.h"
#include "sources.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The limit is far above the size of a real configuration file, and small
 * enough to read the file into memory. */
#define MAX_FILE_SIZE ((size_t)1 << 20)

#define OVERRIDDEN "setting is ignored because a configuration file is used"
#define MOVE_ADVICE "Move it into the file, or remove it."

void config_default(struct config *config)
{
    *config = (struct config){0};
    gates_default(&config->gates);
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *flag = &flag_table[i];

        /* The help prints the same default texts that are parsed here. Legacy
         * flags have none and start as zero or empty. */
        if (flag->def != NULL)
            CHECK(flag_set(flag, config, flag->def, NULL) == 0);
        else if (flag->type == FLAG_STR)
            value_str(flag_field(flag, config), "");
    }
}

void config_close(struct config *config)
{
    for (size_t i = 0; i < flag_count; i++)
        flag_clear(&flag_table[i], config);
    config_initial_free(config->members, config->n_members);
    for (size_t i = 0; i < config->n_notes; i++) {
        free(config->notes[i].msg);
        free(config->notes[i].key);
        free(config->notes[i].value);
        free(config->notes[i].advice);
    }
    free(config->notes);
    *config = (struct config){0};
}

bool config_is_set(const struct config *config, const char *flag)
{
    const struct flag *row = flag_find(flag, strlen(flag));

    return row != NULL && config->set[flag_index(row)];
}

bool config_gate(const struct config *config, enum config_gate gate)
{
    return config->gates.on[gate];
}

/* Reads the whole file. ERR_TOOBIG if it exceeds MAX_FILE_SIZE. */
static int read_config_file(const char *path, struct buf *buf,
                            struct errmsg *msg)
{
    FILE *file = fopen(path, "re");
    size_t got;
    int err = 0;

    if (file == NULL)
        return err_set(msg, ERR_IO, "open %s: %m", path);
    do {
        got = fread(buf_reserve(buf, 4096), 1, 4096, file);
        buf->len += got;
    } while (got > 0 && buf->len <= MAX_FILE_SIZE);
    if (ferror(file))
        err = err_set(msg, ERR_IO, "read %s: %m", path);
    else if (buf->len > MAX_FILE_SIZE)
        err = err_set(msg, ERR_TOOBIG,
                      "read %s: the file exceeds the limit of 1 MiB", path);
    (void)fclose(file);
    return err;
}

/* Applies the file's settings on top of the defaults. */
static int load_file(struct config *config, const char *path,
                     struct errmsg *msg)
{
    struct buf buf = {0};
    int err = read_config_file(path, &buf, msg);

    if (err == 0)
        err = config_read_yaml(config, (const char *)buf.data, buf.len, msg);
    buf_close(&buf);
    if (err == 0)
        config_note(config, LOG_INFO,
                    "loaded server configuration, other configuration command "
                    "line flags and environment variables will be ignored if "
                    "provided",
                    "path", path);
    return err;
}

/* Replaces all settings with those of the file, as etcd does, and names the
 * flags and variables that this discards. */
static int load_from_file(struct config *config, char *const env[],
                          struct errmsg *msg)
{
    char *path = config->config_file;
    bool by_flag[CONFIG_FLAGS_MAX];

    memcpy(by_flag, config->set, sizeof(by_flag));
    config->config_file = NULL;
    config_close(config);
    config_default(config);
    free(config->config_file);
    config->config_file = path;
    mistake_check_value(config, "setting", "--config-file or ETCD_CONFIG_FILE",
                        path);
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *flag = &flag_table[i];
        char *variable = env_name(flag);
        const char *value = env_value(env, variable);
        bool is_path = strcmp(flag->name, "config-file") == 0;

        if (by_flag[i] && !is_path)
            config_warn(config, OVERRIDDEN, "flag", flag->name, MOVE_ADVICE);
        if (value != NULL && value[0] != '\0' && (by_flag[i] || !is_path))
            config_warn(config, OVERRIDDEN, "environment-variable", variable,
                        MOVE_ADVICE);
        free(variable);
    }
    return load_file(config, path, msg);
}

/* Clears the defaults that conflict with given flags or variables. For a
 * configuration file, config_read_yaml does this for --initial-cluster. */
static void adjust_defaults(struct config *config)
{
    /* A member with its own --listen-client-urls must also set the URLs to
     * advertise. The default would send clients to localhost. */
    if (config_is_set(config, "listen-client-urls") &&
        !config_is_set(config, "advertise-client-urls"))
        urls_close(&config->advertise_client_urls);
    if ((config->discovery.srv[0] != '\0' ||
         config->discovery.srv_name[0] != '\0' ||
         config->discovery.endpoints.n > 0) &&
        !config_is_set(config, "initial-cluster"))
        /* The default lists only this member, and would conflict with
         * discovery. */
        value_str(&config->initial_cluster, "");
}

enum config_action config_load(int argc, char *const argv[], char *const env[],
                               struct config *config, struct errmsg *msg)
{
    enum config_action action;
    int err;

    config_default(config);
    action = args_read(argc, argv, config, msg);
    if (action != CONFIG_RUN)
        return action;
    /* ETCD_CONFIG_FILE is read before the other variables, because a file
     * replaces them. */
    if (config->config_file[0] == '\0') {
        const char *path = env_value(env, "ETCD_CONFIG_FILE");

        value_str(&config->config_file, path == NULL ? "" : path);
    }
    if (config->config_file[0] != '\0') {
        err = load_from_file(config, env, msg);
    } else {
        err = env_read(env, config, msg);
        adjust_defaults(config);
    }
    config->start_empty_after = env_value(env, CONFIG_CLUSTER_START);
    if (err == 0)
        err = image_apply_defaults(env, config, msg);
    if (err == 0)
        err = legacy_apply(config, msg);
    if (err == 0)
        err = config_check(config, msg);
    return err == 0 ? CONFIG_RUN : CONFIG_BAD_SETTING;
}
