/* Reads settings from environment variables, such as ETCD_DATA_DIR for
 * --data-dir. */
#include "internal.h"

#include "chorad/base/mem.h"
#include "chorad/base/quote.h"
#include "chorad/base/spelling.h"
#include "chorad/base/trim.h"
#include "flags.h"
#include "mistakes.h"
#include "sources.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PREFIX "ETCD_"
#define VARIABLE_IGNORED "environment variable is ignored"

const char *env_value(char *const env[], const char *name)
{
    size_t len = strlen(name);

    for (; *env != NULL; env++) {
        if (strncmp(*env, name, len) == 0 && (*env)[len] == '=')
            return *env + len + 1;
    }
    return NULL;
}

char *env_name(const struct flag *flag)
{
    char *name = mem_printf(PREFIX "%s", flag->name);

    for (char *at = name; *at != '\0'; at++)
        *at = (char)(*at == '-' ? '_' : toupper((unsigned char)*at));
    return name;
}

/* Returns the flag for an entry such as "ETCD_DATA_DIR=...", or NULL. */
static const struct flag *flag_of(const char *entry)
{
    size_t len = strcspn(entry, "=");

    for (size_t i = 0; i < flag_count; i++) {
        char *name = env_name(&flag_table[i]);
        bool same = strlen(name) == len && strncmp(name, entry, len) == 0;

        free(name);
        if (same)
            return &flag_table[i];
    }
    return NULL;
}

/* Sets the flag from a variable and queues a log line about it, because a
 * variable is easily overlooked. */
static int set_from(const struct flag *flag, const char *name,
                    const char *value, struct config *config,
                    struct errmsg *msg)
{
    struct errmsg why = {0};
    char *text;

    mistake_check_value(config, "environment-variable", name, value);
    if (flag_set(flag, config, value, &why) < 0) {
        if (env_tolerates_invalid(flag)) {
            const char *hint = strchr(why.text, '\n');

            config_warn(
                config, VARIABLE_IGNORED, "environment-variable", name,
                "Its value is not valid, so the default of --%s applies.%s%s",
                flag->name, hint != NULL ? " " : "",
                hint != NULL ? hint + 1 : "");
            return 0;
        }
        text = quote_text(value);
        err_set(msg, ERR_INVALID, "invalid value %s for %s: %s", text, name,
                why.text);
        free(text);
        return ERR_INVALID;
    }
    config->set[flag_index(flag)] = true;
    text = mem_printf("%s=%s", name, flag_is_secret(flag) ? "***" : value);
    config_note(config, LOG_INFO, "recognized and used environment variable",
                "variable", text);
    free(text);
    return 0;
}

/* Reports a setting that is given both as a flag and as a variable. etcd also
 * refuses to start then, even if the variable is empty. */
static int conflict(struct config *config, const char *name, struct errmsg *msg)
{
    static const char text[] =
        "conflicting environment variable is shadowed by corresponding "
        "command-line flag (either unset environment variable or disable "
        "flag))";

    config_note(config, LOG_FATAL, text, "environment-variable", name);
    return err_set(msg, ERR_INVALID, "%s: %s", text, name);
}

/* Logs the name only, because the value may be a secret (ETCD_ROOT_PASSWORD).
 * `typed` is the part of the name after the prefix. */
static void warn_unknown_variable(struct config *config, const char *name,
                                  const char *typed)
{
    static const char text[] = "unrecognized environment variable";
    const struct flag *nearest = NULL;
    size_t least = SPELLING_UNRELATED;
    char *suggestion;

    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *flag = &flag_table[i];
        size_t distance =
            spelling_distance(typed, flag->name, strlen(flag->name));

        if (distance < least && flag->type != FLAG_IGNORED) {
            least = distance;
            nearest = flag;
        }
    }
    /* Kubernetes sets many ETCD_* variables for a service named etcd. A name
     * that resembles no flag therefore does not count towards the limit of
     * config_warn. */
    if (nearest == NULL) {
        config_note(config, LOG_WARN, text, "environment-variable", name);
        return;
    }
    suggestion = env_name(nearest);
    config_warn(config, text, "environment-variable", name, "Did you mean %s?",
                suggestion);
    free(suggestion);
}

/* Detects a valid name after a byte order mark, blanks or "export ", which some
 * readers of environment files keep as part of the name. */
static void check_damaged_name(struct config *config, const char *entry)
{
    size_t len = strcspn(entry, "=");
    const char *start = memmem(entry, len, PREFIX, strlen(PREFIX));
    char *name;

    if (start == NULL || start[-1] == '_' ||
        isalnum((unsigned char)start[-1]) || flag_of(start) == NULL)
        return;
    name = mem_printf("%.*s", (int)strcspn(start, "="), start);
    config_warn(config, VARIABLE_IGNORED, "environment-variable", name,
                "Remove the characters before its name, such as a byte order "
                "mark or blanks.");
    free(name);
}

/* Handles one environment entry that begins with ETCD_. */
static int read_entry(const char *entry, const bool *by_flag,
                      struct config *config, struct errmsg *msg)
{
    const struct flag *flag = flag_of(entry);
    const char *value = strchr(entry, '=');
    const char *ignored;
    char *name;
    int err = 0;

    if (value == NULL)
        return 0;
    name = mem_printf("%.*s", (int)(value - entry), entry);
    value++;
    ignored = flag != NULL ? env_ignored_because(flag, value, config) : NULL;
    /* ETCD_VERSION is ignored, because --version is an action and not a
     * setting. */
    if (flag != NULL && strcmp(flag->name, "version") == 0) {
        config_note(config, LOG_WARN, "cannot set special environment variable",
                    "variable", name);
    } else if (ignored != NULL) {
        if (value[0] != '\0')
            config_warn(config, VARIABLE_IGNORED, "environment-variable", name,
                        "%s", ignored);
    } else if (flag != NULL && by_flag[flag_index(flag)]) {
        err = conflict(config, name, msg);
    } else if (flag == NULL) {
        /* Container platforms set their own ETCD_* variables (ETCD_PORT,
         * ETCD_SERVICE_HOST), so an unknown one is only a warning. */
        warn_unknown_variable(config, name, name + strlen(PREFIX));
    } else if (value[0] != '\0') {
        /* As in etcd, an empty variable counts as unset. */
        err = set_from(flag, name, value, config, msg);
    }
    free(name);
    return err;
}

static bool is_read_last(const char *entry)
{
    const struct flag *flag =
        strncmp(entry, PREFIX, strlen(PREFIX)) == 0 ? flag_of(entry) : NULL;

    return flag != NULL && env_depends_on_others(flag);
}

int env_read(char *const env[], struct config *config, struct errmsg *msg)
{
    bool by_flag[CONFIG_FLAGS_MAX];
    int err = 0;

    /* The copy records only the command line's flags, so that variables do not
     * conflict with each other. */
    memcpy(by_flag, config->set, sizeof(by_flag));
    for (char *const *at = env; *at != NULL && err == 0; at++) {
        if (strncmp(*at, PREFIX, strlen(PREFIX)) != 0)
            check_damaged_name(config, *at);
        else if (!is_read_last(*at))
            err = read_entry(*at, by_flag, config, msg);
    }
    for (char *const *at = env; *at != NULL && err == 0; at++)
        if (is_read_last(*at))
            err = read_entry(*at, by_flag, config, msg);
    return err;
}

/* Returns whether the value must not be trimmed. That applies to:
 * - an existing path, or a name whose default data directory exists, because
 *   the member would start from another, empty directory;
 * - a password, which can contain blanks;
 * - a backup URL that ends in a Unicode blank, which objstore_open treats as
 *   part of the path;
 * - the cluster or discovery token, from which the IDs are derived. */
static bool is_exact(const char *entry, const char *value)
{
    char *path = mem_printf(
        "%s%s", value, fnmatch(PREFIX "NAME=*", entry, 0) == 0 ? ".etcd" : "");
    bool exists = access(path, F_OK) == 0;

    free(path);
    return exists || fnmatch("*_PASSWORD=*", entry, 0) == 0 ||
           fnmatch("*_USER=*:*", entry, 0) == 0 ||
           fnmatch(PREFIX "BACKUP_URL=*/*@(\u00a0|\u200b|\ufeff)*([[:space:]])",
                   entry, FNM_EXTMATCH) == 0 ||
           fnmatch(PREFIX "@(INITIAL_CLUSTER|DISCOVERY)_TOKEN=*", entry,
                   FNM_EXTMATCH) == 0;
}

/* Returns whether the entry is ETCD_NAME and its untrimmed value occurs as a
 * name in `cluster`. Trimming it would break that match, because `cluster` is
 * trimmed only at its ends. */
static bool is_listed_name(const char *entry, const char *value,
                           const char *cluster)
{
    struct bytes list =
        trim_text(bytes_of_string(cluster != NULL ? cluster : ""));
    char *key = mem_printf("%s=", value);
    bool listed = memmem(list.data, list.len, key, strlen(key)) != NULL;

    free(key);
    return listed && fnmatch(PREFIX "NAME=*", entry, 0) == 0;
}

void config_trim_environment(char *const env[])
{
    const char *cluster = env_value(env, PREFIX "INITIAL_CLUSTER");

    for (; *env != NULL; env++) {
        char *value = *env + strcspn(*env, "=");
        struct bytes trimmed;

        if (fnmatch("@(ETCD|ETCDCTL|AWS)_*", *env, FNM_EXTMATCH) != 0 ||
            *value++ != '=')
            continue;
        trimmed = trim_text(bytes_of_string(value));
        if (trimmed.len == strlen(value) || is_exact(*env, value) ||
            is_listed_name(*env, value, cluster))
            continue;
        memmove(value, trimmed.data, trimmed.len);
        value[trimmed.len] = '\0';
    }
}
