/* Finds and loads the settings of the member in whose environment a command runs. */
#include "cmd/member_settings.h"

#include "chorad/base/defaults.h"
#include "chorad/base/file.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROC_FILE_BYTES_MAX ((size_t)1 << 20)
/* The names under which the images start the server. */
#define SERVER_NAMES "?(*/)@(chorad|etcd|etcd/run.sh)"

/* A list like argv or environ, which ends in NULL. */
struct word_list {
    char **items;
    int count;
};

static void add_word(struct word_list *list, char *word)
{
    list->items = mem_realloc(list->items,
                              (size_t)(list->count + 2) * sizeof(*list->items));
    list->items[list->count] = word;
    list->items[list->count + 1] = NULL;
    list->count += word != NULL;
}

static void close_words(struct word_list *list)
{
    for (int i = 0; i < list->count; i++)
        free(list->items[i]);
    free(list->items);
    *list = (struct word_list){0};
}

/* Returns false if `args` are not the server's flags, but a command. */
static bool load_config(struct member_settings *member,
                        const struct word_list *args, char *const env[])
{
    struct config *config = &member->config;
    char program[] = "chorad";
    char *no_args[] = {program, NULL};
    struct errmsg msg = {""};
    enum config_action action;
    bool is_server;

    config_close(config);
    action =
        config_load(args != NULL ? args->count : 1,
                    args != NULL ? args->items : no_args, env, config, &msg);
    is_server = action == CONFIG_RUN ||
                (action == CONFIG_BAD_SETTING && config->unknown_arg == NULL);
    /* These point into the arguments. */
    config->start_empty_after = config->unknown_arg = NULL;
    if (action == CONFIG_RUN)
        config_settle(config, NULL);
    else if (is_server)
        member->problem = msg;
    return is_server;
}

/* ---- the container's main process ---- */

static void read_command_line(long pid, struct word_list *args)
{
    char *path = mem_printf("/proc/%ld/cmdline", pid);
    struct buf text = {0};

    if (file_read(path, PROC_FILE_BYTES_MAX, &text, NULL) == 0) {
        size_t len = text.len;

        buf_append(&text, "", 1);
        for (size_t at = 0; at < len; at += strlen((char *)text.data + at) + 1)
            add_word(args, mem_strdup((char *)text.data + at));
    }
    buf_close(&text);
    free(path);
}

static bool runs_chorad(const struct word_list *args)
{
    return args->count > 0 &&
           fnmatch(SERVER_NAMES, args->items[0], FNM_EXTMATCH) == 0;
}

/* Reads the command line of process 1, or in the image that of its first child, because
 * process 1 may be Docker's init. `args` stays empty if neither runs chorad. */
static void read_main_process(struct word_list *args)
{
    struct buf children = {0};

    read_command_line(1, args);
    if (!runs_chorad(args) && config_in_image(environ) &&
        file_read("/proc/1/task/1/children", PROC_FILE_BYTES_MAX, &children,
                  NULL) == 0) {
        buf_append(&children, "", 1);
        close_words(args);
        read_command_line(strtol((char *)children.data, NULL, 10), args);
    }
    if (!runs_chorad(args))
        close_words(args);
    buf_close(&children);
}

/* ---- variables ---- */

static bool has_variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != '\0';
}

static bool environment_describes_member(void)
{
    int given = has_variable("ETCD_NAME") + has_variable("ETCD_DATA_DIR");

    return has_variable("ETCD_CONFIG_FILE") ||
           given >= (config_in_image(environ) ? 1 : 2);
}

/* Loads the file's variables that begin with `prefix`. */
static void load_file_variables(struct member_settings *member,
                                const char *prefix)
{
    const struct env_list *variables = &member->file_variables;
    struct word_list env = {0};

    add_word(&env, NULL);
    for (size_t i = 0; i < variables->count; i++)
        if (strncmp(variables->items[i].name, prefix, strlen(prefix)) == 0)
            add_word(&env, mem_printf("%s=%s", variables->items[i].name,
                                      variables->items[i].value));
    config_trim_environment(env.items);
    (void)load_config(member, NULL, env.items);
    close_words(&env);
}

static bool load_settings_file(struct member_settings *member, const char *path)
{
    struct env_list *variables = &member->file_variables;
    bool has_settings = false;

    if (env_file_read(path, variables, NULL) < 0)
        return false;
    for (size_t i = 0; i < variables->count; i++)
        has_settings |= strncmp(variables->items[i].name, "ETCD_", 5) == 0;
    if (!has_settings)
        return false;
    if (strcmp(path, DEFAULT_SETTINGS_FILE) == 0 &&
        env_list_get(variables, "ETCD_DATA_DIR") == NULL)
        env_list_set(variables, "ETCD_DATA_DIR", DEFAULT_SERVICE_DATA_DIR);
    load_file_variables(member, "");
    /* A mistake in another setting must not make the backup unreachable. */
    if (member->problem.text[0] != '\0' &&
        member->config.config_file[0] == '\0')
        load_file_variables(member, "ETCD_BACKUP_");
    return true;
}

/* A member that was set up without --dir is also reached with --dir /etc/chorad. */
static char *settings_file_of(const char *dir)
{
    char *path = dir != NULL ? mem_printf("%s/chorad.env", dir) : NULL;

    if (dir != NULL && (file_exists(path) || !file_is_same(dir, "/etc/chorad")))
        return path;
    free(path);
    return mem_strdup(DEFAULT_SETTINGS_FILE);
}

/* Returns the origin of the settings that it has loaded, or NULL. */
static char *load_first_source(struct member_settings *member, const char *dir,
                               const struct word_list *main_process)
{
    char *path;

    if (dir == NULL && main_process->count > 0 &&
        load_config(member, main_process, environ))
        return mem_strdup(main_process->count > 1 ? "the server's command line"
                                                  : "the environment");
    if (dir == NULL && environment_describes_member() &&
        load_config(member, NULL, environ))
        return mem_strdup("the environment");
    path = settings_file_of(dir);
    if (load_settings_file(member, path))
        return path;
    free(path);
    return NULL;
}

static struct member_settings *load_host_backup(const char *dir)
{
    struct member_settings *host = mem_zalloc(sizeof(*host));

    host->origin = settings_file_of(dir);
    if (env_file_read(host->origin, &host->file_variables, NULL) < 0) {
        member_settings_free(host);
        return NULL;
    }
    load_file_variables(host, "ETCD_BACKUP_");
    return host;
}

struct member_settings *member_settings_find(const char *dir)
{
    struct member_settings *member = mem_zalloc(sizeof(*member));
    struct word_list main_process = {0};

    read_main_process(&main_process);
    if (main_process.count > 0 || config_in_image(environ))
        member->platform = has_variable("KUBERNETES_SERVICE_HOST")
                               ? MEMBER_IN_POD
                               : MEMBER_IN_CONTAINER;
    member->origin = load_first_source(member, dir, &main_process);
    close_words(&main_process);
    if (member->origin == NULL) {
        member_settings_free(member);
        return NULL;
    }
    if (member->config.config_file[0] != '\0') {
        free(member->origin);
        member->origin = mem_strdup(member->config.config_file);
    }
    if (member->config.backup.url[0] == '\0')
        member->host_backup = load_host_backup(dir);
    return member;
}

void member_settings_free(struct member_settings *member)
{
    if (member == NULL)
        return;
    member_settings_free(member->host_backup);
    config_close(&member->config);
    env_list_close(&member->file_variables);
    free(member->origin);
    free(member);
}
