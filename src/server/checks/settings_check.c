/* Checks that the member would start with its settings file as it is now. The results name
 * variables but quote no value, because the file can hold secrets. */
#include "host_checks.h"

#include "chorad/base/defaults.h"
#include "chorad/base/file.h"
#include "chorad/base/metrics.h"
#include "host_metrics.h"
#include "server/next_start.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static struct {
    char *path;
    bool is_yaml;
    bool is_for_systemd;
    struct env_list at_startup; /* the variables that the file had */
    struct env_list inherited;  /* the process's other variables */
    struct buf text;            /* as last examined */
    bool is_valid;              /* that text */
    struct metric *checked;
    struct metric *restart_fails;
    struct metric *changed;
    struct metric *mistake;
} own_settings;

static bool is_server_variable(const char *name)
{
    return strncmp(name, "ETCD_", strlen("ETCD_")) == 0;
}

/* A missing file is empty, as it is for systemd. */
static int read_own_settings(struct buf *text)
{
    int err = file_read(own_settings.path, ENV_FILE_BYTES_MAX, text, NULL);

    return err == ERR_NOTFOUND ? 0 : err;
}

/* The initial cluster has no effect on a member that has data. */
static void add_differing(const struct env_list *from,
                          const struct env_list *other, struct env_list *names)
{
    for (size_t i = 0; i < from->count; i++) {
        const struct env_entry *entry = &from->items[i];
        const char *value = env_list_get(other, entry->name);

        if (is_server_variable(entry->name) &&
            strncmp(entry->name, "ETCD_INITIAL_CLUSTER",
                    strlen("ETCD_INITIAL_CLUSTER")) != 0 &&
            strcmp(entry->value, value != NULL ? value : "") != 0)
            env_list_set(names, entry->name, "");
    }
}

static void describe_changes(const struct env_list *variables)
{
    struct env_list names = {0};
    struct buf list = {0};

    add_differing(variables, &own_settings.at_startup, &names);
    add_differing(&own_settings.at_startup, variables, &names);
    for (size_t i = 0; i < names.count; i++)
        buf_printf(&list, "%s%s", i > 0 ? ", " : "", names.items[i].name);
    buf_append(&list, "", 1);
    host_metrics_describe(&own_settings.changed, "settings-changed",
                          names.count > 0 ? (char *)list.data : NULL);
    buf_close(&list);
    env_list_close(&names);
}

/* `text` is empty for a YAML file, which an inherited variable names. */
static bool examine_own_settings(struct bytes text)
{
    struct env_list variables = {0};
    struct errmsg mistake = {""};
    struct errmsg msg = {""};
    struct config config;
    bool is_valid = next_start_read(text, own_settings.is_for_systemd,
                                    &variables, &msg) == 0;

    describe_changes(&variables);
    for (size_t i = 0; i < own_settings.inherited.count; i++) {
        const struct env_entry *entry = &own_settings.inherited.items[i];

        if (env_list_get(&variables, entry->name) == NULL)
            env_list_set(&variables, entry->name, entry->value);
    }
    is_valid &= next_start_load(&variables, &config, &msg) == 0;
    /* With an emptied file, a managed member would start, but as another server. */
    is_valid &=
        config.cluster_dir[0] != '\0' ||
        env_list_get(&own_settings.at_startup, "ETCD_CLUSTER_DIR") == NULL;
    host_metrics_describe(&own_settings.mistake, "settings-mistake",
                          next_start_find_mistake(text,
                                                  own_settings.is_for_systemd,
                                                  &config, &mistake)
                              ? mistake.text
                              : NULL);
    config_close(&config);
    env_list_close(&variables);
    return is_valid;
}

/* Invalid settings are examined again, because a file that they name may appear. */
static void check_own_settings(void)
{
    struct buf text = {0};
    int err = read_own_settings(&text);
    struct bytes now = bytes_of(text.data, text.len);
    struct bytes before =
        bytes_of(own_settings.text.data, own_settings.text.len);

    if (err == 0 && (!own_settings.is_valid || bytes_cmp(now, before) != 0))
        own_settings.is_valid = examine_own_settings(
            own_settings.is_yaml ? bytes_of_string("") : now);
    own_settings.is_valid &= err == 0;
    metric_set(own_settings.restart_fails, err == 0 && !own_settings.is_valid);
    metric_set(own_settings.checked, err == 0);
    buf_close(&own_settings.text);
    own_settings.text = text;
}

/* Returns false if the file cannot be read. The values that the member has started with are
 * taken from the file and not from the environment, in which a shell may have expanded them. */
static bool note_startup_variables(void)
{
    struct buf text = {0};
    int err = read_own_settings(&text);

    (void)next_start_read(bytes_of(text.data, text.len),
                          own_settings.is_for_systemd, &own_settings.at_startup,
                          NULL);
    buf_close(&text);
    for (char **entry = environ; *entry != NULL; entry++) {
        char *name = mem_printf("%.*s", (int)strcspn(*entry, "="), *entry);

        if (is_server_variable(name) && strchr(*entry, '=') != NULL &&
            env_list_get(&own_settings.at_startup, name) == NULL)
            env_list_set(&own_settings.inherited, name,
                         strchr(*entry, '=') + 1);
        free(name);
    }
    return err == 0;
}

/* A YAML file can be a pipe, which cannot be read again. */
static bool find_own_settings(const struct config *config)
{
    struct stat status;

    if (config->config_file[0] != '\0') {
        own_settings.path = mem_strdup(config->config_file);
        own_settings.is_yaml = true;
        env_list_set(&own_settings.inherited, "ETCD_CONFIG_FILE",
                     own_settings.path);
        return stat(own_settings.path, &status) == 0 && S_ISREG(status.st_mode);
    }
    if (host_is_packaged_service(config)) {
        own_settings.path = mem_strdup(DEFAULT_SETTINGS_FILE);
        own_settings.is_for_systemd = true;
        return note_startup_variables();
    }
    if (config->cluster_dir[0] == '\0' || getenv("ETCD_CLUSTER_DIR") == NULL)
        return false;
    own_settings.path = next_start_settings_file(config->cluster_dir);
    return note_startup_variables() &&
           env_list_get(&own_settings.at_startup, "ETCD_CLUSTER_DIR") != NULL;
}

void settings_check_start(const struct config *config)
{
    static struct host_check check = {"check-settings", check_own_settings};
    bool is_known = find_own_settings(config);

    if (own_settings.path == NULL)
        return;
    own_settings.checked = metric_gauge(
        "chorad_settings_file_checked",
        "1 if the member can read its settings file, and so checks it.", NULL,
        0);
    if (!is_known)
        return;
    metric_set(own_settings.checked, 1);
    own_settings.restart_fails = host_metrics_restart_gauge("settings");
    host_check_start(&check);
}
