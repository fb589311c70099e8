/* Collects the settings that a member passes to the hosts that it has invited. */
#include "internal.h"

#include "chorad/data_dir.h"
#include "chorad/identity.h"
#include "chorad/objstore.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

static void collect_setting(struct managed_settings *out, const char *name,
                            const char *value, bool is_cluster_wide)
{
    if (value[0] == '\0' ||
        !managed_setting_is_valid(name, bytes_of_string("")))
        return;
    if (is_cluster_wide &&
        managed_setting_is_valid(name, bytes_of_string(value)))
        env_list_set(&out->values, name, value);
    else
        env_list_set(&out->omitted, name, "");
}

/* The bucket's endpoint and region are passed as flags, even if this member has
 * them from a variable or an AWS profile. The new host could otherwise send its
 * credentials to another server. Of the other AWS variables, only the names are
 * passed. */
static void collect_s3_settings(const struct config_backup *backup,
                                struct managed_settings *out)
{
    struct objstore *store = NULL;
    struct errmsg msg;

    if (host_backup_open(backup, &store, &msg) == 0) {
        collect_setting(out, "backup-s3-endpoint", objstore_s3_endpoint(store),
                        true);
        collect_setting(out, "backup-s3-region", objstore_s3_region(store),
                        true);
    }
    objstore_close(store);
    for (char **entry = environ; *entry != NULL; entry++) {
        char *name = mem_printf("%.*s", (int)strcspn(*entry, "="), *entry);

        if (fnmatch("AWS_!(ENDPOINT_URL*|*REGION)", name, FNM_EXTMATCH) == 0)
            collect_setting(out, name, *entry + strlen(name), false);
        free(name);
    }
}

/* By default, "cluster init" and "join" write one metrics URL, on a loopback
 * address, and put the audit log into the data directory. */
static bool is_setup_default(const struct config *config, const char *name)
{
    const struct url_list *urls = &config->listen_metrics_urls;

    if (strcmp(name, "audit-log") == 0)
        return strcmp(config->audit_log,
                      data_path(config->data_dir, DATA_AUDIT).text) == 0;
    return strcmp(name, "listen-metrics-urls") == 0 && urls->n == 1 &&
           managed_is_loopback(urls->items[0].host);
}

struct managed_settings join_settings_collect(const struct config *config)
{
    struct managed_settings out = {.is_known = true};
    struct identity identity;
    const char *name;
    const char *form;

    for (size_t i = 0; (name = config_flag_name(i, &form)) != NULL; i++) {
        char *value = config_flag_text(config, name);

        if (config_is_set(config, name) && !is_setup_default(config, name))
            collect_setting(&out, name, value,
                            config_flag_scope(name) != CONFIG_SCOPE_HOST);
        free(value);
    }
    if (strstr(config->backup.url, "s3://") != NULL)
        collect_s3_settings(&config->backup, &out);
    if (identity_read_file(
            data_wal_path(config->data_dir, config->wal_dir).text, 0, &identity,
            NULL) == 0) {
        out.history = identity.history;
        out.awaits_first_base = config->backup.url[0] != '\0' &&
                                identity.backup_history != identity.history;
    }
    return out;
}
