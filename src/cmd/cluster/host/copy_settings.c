/* Takes over the inviting member's settings, and reports what is not copied. */
#include "cmd/cluster/host.h"

#include "chorad/base/quote.h"
#include "chorad/config.h"

#include <fnmatch.h>

static void print_copied(const struct env_entry *setting, const char *override)
{
    const char *value = setting->value;
    struct buf word = {0};

    if (fnmatch("*://*@*", value, 0) == 0)
        value = "(hidden, because it may hold a password)";
    quote_shell_word(&word, bytes_of_string(value));
    (void)printf("  --%s=%.*s%s\n", setting->name, (int)word.len,
                 (const char *)word.data,
                 override != NULL ? " (overridden on this host)" : "");
    buf_close(&word);
}

/* The new member takes only what this release regards as cluster-wide, whatever
 * the other side sends. */
static bool is_copied_flag(const char *name)
{
    return config_flag_scope(name) != CONFIG_SCOPE_HOST &&
           server_flag_refusal(name) == NULL;
}

static void report_omissions(const struct managed_settings *inviter,
                             const struct env_list *given, struct buf *out)
{
    for (size_t i = 0; i < inviter->values.count; i++) {
        const struct env_entry *setting = &inviter->values.items[i];
        const char *name = setting->name;

        if (server_flag_refusal(name) != NULL)
            continue;
        if (!is_copied_flag(name))
            buf_printf(out, "  --%s, which this release cannot copy\n", name);
        else if (fnmatch("*-file", name, 0) == 0)
            buf_printf(out, "  the file %s of --%s\n", setting->value, name);
        else if (strstr(setting->value, "-key=") != NULL)
            buf_printf(out,
                       "  the key files of --%s=%s, which must be the same on "
                       "all hosts\n",
                       name, setting->value);
        else if (strcmp(name, "backup-url") == 0 &&
                 strstr(setting->value, "s3://") != NULL)
            buf_printf(out, "  the S3 credentials\n");
    }
    for (size_t i = 0; i < inviter->omitted.count; i++) {
        const char *name = inviter->omitted.items[i].name;
        /* The join command sets or refuses these flags, so they are not
         * reported. */
        bool is_set_here = strcmp(name, "data-dir") == 0 ||
                           (server_flag_refusal(name) != NULL &&
                            strstr(name, "-allowed-") == NULL);

        if (strncmp(name, "AWS_", 4) == 0)
            buf_printf(out, "  the variable %s\n", name);
        else if (!is_set_here && env_list_get(given, name) == NULL)
            buf_printf(out, "  --%s, which each host sets for itself\n", name);
    }
}

static void warn_about_backup(const struct managed_settings *inviter,
                              const char *address, const struct env_list *given)
{
    static const char *const needed[] = {"backup-url", "backup-encrypt-to"};

    for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
        const char *value = env_list_get(given, needed[i]);

        if (value != NULL && value[0] == '\0' &&
            env_list_get(&inviter->values, needed[i]) != NULL)
            (void)fprintf(stderr,
                          "Warning: without --%s, the cluster's backup stops "
                          "while this member leads.\n",
                          needed[i]);
    }
    if (env_list_get(&inviter->values, "backup-url") == NULL &&
        env_list_get(given, "backup-url") == NULL)
        (void)fprintf(stderr,
                      "%s has no backup, so this host gets none. \"chorad "
                      "doctor\" shows whether other members have one.\n",
                      address);
}

void copy_settings(const struct managed_settings *inviter, const char *address,
                   struct new_host *new)
{
    struct buf omissions = {0};

    if (!inviter->is_known) {
        (void)fprintf(stderr,
                      "Warning: %s runs an older chorad, which sends no "
                      "settings. This host needs the same backup, quota and "
                      "other cluster-wide settings: pass them as flags, or add "
                      "them to its settings file afterwards.\n",
                      address);
        server_flags_add_defaults(&new->settings);
        return;
    }
    (void)printf("Cluster-wide settings of %s:\n", address);
    for (size_t i = 0; i < inviter->values.count; i++) {
        const struct env_entry *setting = &inviter->values.items[i];

        if (!is_copied_flag(setting->name))
            continue;
        print_copied(setting, env_list_get(&new->given, setting->name));
        env_list_set(&new->settings, setting->name, setting->value);
    }
    report_omissions(inviter, &new->given, &omissions);
    if (omissions.len > 0)
        (void)printf("Not copied:\n%.*s", (int)omissions.len,
                     (const char *)omissions.data);
    (void)fflush(stdout);
    warn_about_backup(inviter, address, &new->given);
    buf_close(&omissions);
}
