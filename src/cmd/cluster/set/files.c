/* Edits, checks and saves the settings for "chorad cluster set". All other text of the file
 * stays as the operator has saved it. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/env_file_systemd.h"
#include "chorad/base/file.h"
#include "server/next_start.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

void settings_version_close(struct settings_version *version)
{
    buf_close(&version->text);
    env_list_close(&version->variables);
    config_close(&version->config);
    buf_close(&version->drop_in);
}

static int load_version(const struct site *site,
                        struct settings_version *version, struct errmsg *msg)
{
    if (next_start_read(bytes_of(version->text.data, version->text.len),
                        site->has_service, &version->variables, msg) < 0)
        return err_wrap(msg, ERR_INVALID, "%s", site->settings);
    if (next_start_parse(&version->variables, &version->config, msg) < 0)
        return ERR_INVALID;
    config_settle(&version->config, NULL);
    paths_format_drop_in(&version->config, &version->drop_in);
    return 0;
}

/* Replaces the first assignment of each changed variable, and drops the later ones. */
static void edit_settings(const struct buf *text,
                          const struct env_list *changes, struct buf *out)
{
    struct env_list written = {0};

    for (size_t at = 0, len; at < text->len; at += len) {
        const uint8_t *end = memchr(text->data + at, '\n', text->len - at);
        struct env_list line = {0};
        const char *value;

        len =
            end != NULL ? (size_t)(end - text->data) + 1 - at : text->len - at;
        env_file_parse(bytes_of(text->data + at, len), &line);
        value =
            line.count > 0 ? env_list_get(changes, line.items[0].name) : NULL;
        if (value != NULL)
            env_file_end_comment(out);
        if (value == NULL) {
            buf_append(out, text->data + at, len);
        } else if (value[0] != '\0' &&
                   env_list_get(&written, line.items[0].name) == NULL) {
            env_file_append(out, line.items[0].name, value);
            env_list_set(&written, line.items[0].name, "");
        }
        env_list_close(&line);
    }
    for (size_t i = 0; i < changes->count; i++) {
        const struct env_entry *change = &changes->items[i];

        if (change->value[0] == '\0' ||
            env_list_get(&written, change->name) != NULL)
            continue;
        if (out->len > 0 && out->data[out->len - 1] != '\n')
            buf_append(out, "\n", 1);
        env_file_end_comment(out);
        env_file_append(out, change->name, change->value);
    }
    env_list_close(&written);
}

/* An edit by lines can go wrong next to a value that spans several lines. */
static bool has_variables(const struct env_list *actual,
                          const struct env_list *wanted,
                          const struct env_list *except)
{
    for (size_t i = 0; i < wanted->count; i++) {
        const struct env_entry *entry = &wanted->items[i];
        const char *value = env_list_get(actual, entry->name);

        if (env_list_get(except, entry->name) == NULL &&
            strcmp(value != NULL ? value : "", entry->value) != 0)
            return false;
    }
    return true;
}

static int make_new_version(struct set_command *set, struct errmsg *msg)
{
    const struct env_list *variables = &set->new.variables;
    struct env_list changes = {0};
    int err;

    for (size_t i = 0; i < set->given.count; i++) {
        char *name = config_flag_variable(set->given.items[i].name);

        env_list_set(&changes, name, set->given.items[i].value);
        free(name);
    }
    edit_settings(&set->old.text, &changes, &set->new.text);
    err = load_version(&set->site, &set->new, msg);
    if (!has_variables(variables, &changes, &(struct env_list){0}) ||
        !has_variables(variables, &set->old.variables, &changes))
        err = err_set(msg, ERR_INVALID,
                      "%s has an open quote or a value that spans several "
                      "lines; correct that first",
                      set->site.settings);
    env_list_close(&changes);
    return err;
}

static void warn_about_mistake(const struct site *site,
                               const struct settings_version *version)
{
    struct errmsg mistake;

    if (next_start_find_mistake(bytes_of(version->text.data, version->text.len),
                                site->has_service, &version->config, &mistake))
        (void)fprintf(stderr, "Warning: %s has a mistake. %s\n", site->settings,
                      mistake.text);
}

/* The running member may still have the credentials that a restart would lose. */
static bool loses_s3_variables(const struct settings_version *version)
{
    struct env_list meant = {0};
    bool loses = false;

    env_file_parse(bytes_of(version->text.data, version->text.len), &meant);
    for (size_t i = 0; i < meant.count; i++)
        loses |= strncmp(meant.items[i].name, "AWS_", strlen("AWS_")) == 0 &&
                 env_list_get(&version->variables, meant.items[i].name) == NULL;
    env_list_close(&meant);
    return loses && strstr(version->config.backup.url, "s3://") != NULL;
}

static int check_new_version(struct set_command *set, struct errmsg *msg)
{
    struct new_host new = {.host = set->survey.host,
                           .is_change = true,
                           .given = set->given,
                           .variables = set->new.variables,
                           .deadline_ns = clock_mono_ns() + set->timeout_ns,
                           .skips_backup_check =
                               set->options->skip_backup_check,
                           .is_restored = true};
    const char *flag;
    const char *form;
    int err;

    if (set_check_values(set, msg) < 0)
        return ERR_INVALID;
    warn_about_mistake(&set->site, &set->new);
    new.rechecks_backup = loses_s3_variables(&set->new);
    config_note_no_effect(&set->new.config);
    for (size_t i = 0; (flag = config_flag_name(i, &form)) != NULL; i++) {
        char *value = config_flag_text(&set->new.config, flag);

        if (config_is_set(&set->new.config, flag))
            env_list_set(&new.settings, flag, value);
        free(value);
    }
    err = preflight_check_change(&set->site, &new, &set->new.config, msg);
    env_list_close(&new.settings);
    return err;
}

int set_prepare(struct set_command *set, struct errmsg *msg)
{
    const char *path = set->site.settings;
    struct errmsg ignored;
    int err = file_read(path, ENV_FILE_BYTES_MAX, &set->old.text, msg);

    if (err < 0)
        return err;
    /* The old settings may be invalid, and the change may be their correction. */
    (void)load_version(&set->site, &set->old, &ignored);
    if (env_list_get(&set->old.variables, "ETCD_CLUSTER_DIR") == NULL ||
        env_list_get(&set->old.variables, "ETCD_CONFIG_FILE") != NULL) {
        warn_about_mistake(&set->site, &set->old);
        return err_set(msg, ERR_INVALID,
                       "the member does not take its settings from %s, because "
                       "that lacks ETCD_CLUSTER_DIR or has ETCD_CONFIG_FILE; "
                       "edit them by hand",
                       path);
    }
    err = make_new_version(set, msg);
    return err < 0 ? err : check_new_version(set, msg);
}

static bool have_same_bytes(const struct buf *a, const struct buf *b)
{
    return bytes_cmp(bytes_of(a->data, a->len), bytes_of(b->data, b->len)) == 0;
}

bool set_changes_files(const struct set_command *set)
{
    return !have_same_bytes(&set->old.text, &set->new.text);
}

/* A URL with "@" can hold a password. */
static int hide_passwords(const struct set_command *set, struct errmsg *msg)
{
    const char *path = set->site.settings;
    struct stat status;

    for (size_t i = 0; i < set->given.count; i++)
        if (strchr(set->given.items[i].value, '@') != NULL &&
            (stat(path, &status) != 0 ||
             chmod(path, status.st_mode & S_IRWXU) != 0))
            return err_errno(msg, errno, "chmod %s", path);
    return 0;
}

/* The drop-in comes first, because a repeated command compares only the settings. */
int set_save(const struct set_command *set, const struct settings_version *from,
             const struct settings_version *to, struct errmsg *msg)
{
    const struct new_host unit = {.drop_in = to->drop_in,
                                  .deadline_ns =
                                      clock_mono_ns() + set->timeout_ns};
    int err = hide_passwords(set, msg);

    if (err == 0 && set->site.has_service && to->drop_in.len > 0 &&
        !have_same_bytes(&from->drop_in, &to->drop_in))
        err = paths_save_drop_in(&unit, msg);
    return err < 0 ? err
                   : settings_replace_file(set->site.settings, &to->text, msg);
}
