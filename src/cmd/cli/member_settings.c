/* Takes the values that a command's flags leave out from a member's settings. */
#include "cmd/member_settings.h"

#include "chorad/base/file.h"

#include <libgen.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

int member_settings_check(const struct member_settings *member,
                          struct errmsg *msg)
{
    const char *problem = member->problem.text;

    if (problem[0] == '\0')
        return 0;
    return err_set(msg, ERR_INVALID,
                   "cannot use the member's settings from %s: %.*s; correct "
                   "them, or pass the values as flags",
                   member->origin, (int)strcspn(problem, "\n"), problem);
}

/* Compares the names of the directories that do not exist yet, and then their existing parents. */
static bool is_same_dir(const char *first, const char *second)
{
    struct arena arena = {0};
    char *a = arena_strdup(&arena, first);
    char *b = arena_strdup(&arena, second);
    bool is_same;

    while (strcmp(a, b) != 0 && !file_exists(a) &&
           strcmp(basename(arena_strdup(&arena, a)),
                  basename(arena_strdup(&arena, b))) == 0) {
        a = dirname(arena_strdup(&arena, a));
        b = dirname(arena_strdup(&arena, b));
    }
    is_same = strcmp(a, b) == 0 || file_is_same(a, b);
    arena_close(&arena);
    return is_same;
}

const struct member_settings *member_settings_of(
    const struct member_settings *member, const char *name,
    const char *data_dir)
{
    if (member == NULL ||
        (name != NULL && strcmp(name, member->config.name) != 0) ||
        (data_dir != NULL && !is_same_dir(data_dir, member->config.data_dir)))
        return NULL;
    return member;
}

void member_settings_announce(const struct member_settings *member,
                              const char *format, ...)
{
    va_list arguments;

    (void)fputs("Acting for the member ", stderr);
    if (config_is_set(&member->config, "name"))
        (void)fprintf(stderr, "%s ", member->config.name);
    (void)fprintf(stderr, "with the settings from %s: ", member->origin);
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fputs(".\n", stderr);
}

void member_settings_export_s3_variables(const struct env_list *variables)
{
    bool has_credentials =
        getenv("AWS_ACCESS_KEY_ID") != NULL || getenv("AWS_PROFILE") != NULL;

    for (size_t i = 0; i < variables->count; i++) {
        const struct env_entry *entry = &variables->items[i];

        if ((strncmp(entry->name, "AWS_", 4) == 0 && !has_credentials) ||
            strcasestr(entry->name, "_proxy") != NULL)
            (void)setenv(entry->name, entry->value, 0);
    }
}

static void take_text(const char **option, const char *setting)
{
    if (*option == NULL && setting[0] != '\0')
        *option = setting;
}

bool member_settings_fill_backup(const struct member_settings *member,
                                 struct backup_options *backup)
{
    const struct config_backup *own =
        member != NULL ? &member->config.backup : NULL;
    /* The flags' defaults already include the process's ETCD_BACKUP_* variables. */
    bool is_inherited = own != NULL && backup->url != NULL &&
                        backup->url == getenv("ETCD_BACKUP_URL") &&
                        member->file_variables.count == 0 &&
                        strcmp(backup->url, own->url) == 0;

    if (own == NULL || own->url[0] == '\0' ||
        (backup->url != NULL && backup->url[0] != '\0' && !is_inherited))
        return false;
    backup->url = own->url;
    take_text(&backup->s3_endpoint, own->s3_endpoint);
    take_text(&backup->s3_region, own->s3_region);
    take_text(&backup->s3_ca_file, own->s3_ca_file);
    take_text(&backup->s3_credentials_file, own->s3_credentials_file);
    if (!is_inherited) {
        backup->s3_instance_role |= own->s3_instance_role;
        backup->s3_unconditional_writes |= own->s3_unconditional_writes;
    }
    member_settings_export_s3_variables(&member->file_variables);
    return true;
}

void member_settings_take_backup(const struct member_settings *member,
                                 struct backup_options *backup)
{
    if (member_settings_fill_backup(member, backup))
        member_settings_announce(member, "the backup location");
}
