/* Recognizes ETCD_* variables that may be meant for another program.
 *
 * etcd only warns about a variable that it does not know, so the environment of
 * a member often holds the settings of scripts too. Some of their names are
 * also those of chorad's own flags, or of flags that etcd has removed. Such a
 * variable is ignored only if that is harmless or leaves an optional feature off. */
#include "sources.h"

#include "chorad/managed.h"

#include <fnmatch.h>

static bool is_named(const struct flag *flag, const char *pattern)
{
    return fnmatch(pattern, flag->name, FNM_EXTMATCH) == 0;
}

bool env_depends_on_others(const struct flag *flag)
{
    return is_named(flag, "@(backup-!(url)|console-*|cluster-dir)");
}

/* Join URLs identify a managed member even if its cluster directory is lost.
 * Such a member must not start as an unmanaged one, which could found a second
 * cluster. */
static bool is_managed(const struct config *config, const char *dir)
{
    return config->listen_join_urls.n > 0 ||
           managed_file_exists(dir, MANAGED_HOST);
}

const char *env_ignored_because(const struct flag *flag, const char *value,
                                const struct config *config)
{
    if (is_named(flag, "backup-!(url)") && config->backup.url[0] == '\0')
        return "No backups are taken without --backup-url.";
    if (is_named(flag, "console-*") && config->listen_console_urls.n == 0)
        return "There is no console without --listen-console-urls.";
    if (is_named(flag, "backup-url") &&
        fnmatch("http?(s)://*", value, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
        return config->backup.url[0] != '\0'
                   ? "The flag --backup-url applies."
                   : "No backups are taken, because they need a file:// or "
                     "s3:// URL.";
    if (is_named(flag, "cluster-dir") && value[0] != '\0' &&
        !is_managed(config, value))
        return "It names no directory that \"chorad cluster init\" or \"join\" "
               "has created.";
    if (is_named(flag, "proxy") &&
        fnmatch("@(|on|readonly|off)", value, FNM_EXTMATCH) != 0)
        return "Its value is no mode of etcd's v2 proxy.";
    return NULL;
}

bool env_tolerates_invalid(const struct flag *flag)
{
    return flag_is_legacy(flag) || is_named(flag, "auto-defrag*");
}
