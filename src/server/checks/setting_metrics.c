/* Exports selected settings as labels of chorad_setting_info, each in the
 * syntax of its flag. /metrics needs no login, so no exported value may hold a
 * secret. */
#include "setting_metrics.h"

#include "chorad/base/metrics.h"
#include "chorad/base/quote.h"
#include "chorad/objstore.h"
#include "server/host.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

/* Removes the user and password from each URL in the text. */
static void remove_userinfo(char *text)
{
    while ((text = strstr(text, "://")) != NULL) {
        const char *at;

        text += strlen("://");
        at = memrchr(text, '@', strcspn(text, "/"));
        if (at != NULL)
            memmove(text, at + 1, strlen(at + 1) + 1);
    }
}

static void export_and_free(const char *flag, char *value)
{
    const struct metric_label labels[] = {{"flag", flag}, {"value", value}};

    remove_userinfo(value);

    metric_set(metric_gauge("chorad_setting_info",
                            "Always 1; the labels are a flag and its value.",
                            labels, 2),
               1);
    free(value);
}

static void export_text(const char *flag, const char *value)
{
    export_and_free(flag, mem_strdup(value));
}

static void export_bool(const char *flag, bool value)
{
    export_text(flag, value ? "true" : "false");
}

/* Exports the S3 endpoint that the backup actually uses, for "chorad doctor" to
 * compare. The members' flags can differ for the same endpoint: a joining host
 * gets it as a flag, even if the inviting member has it from a variable or an
 * AWS profile. */
static void export_s3_endpoint_in_use(const struct config_backup *backup)
{
    const char *endpoint = backup->s3_endpoint;
    struct objstore *store = NULL;
    struct errmsg msg;

    if (host_backup_open(backup, &store, &msg) == 0)
        endpoint = objstore_s3_endpoint(store);
    if (endpoint[0] != '\0' && quote_is_printable(bytes_of_string(endpoint)))
        export_and_free("backup-s3-endpoint-in-use",
                        host_location_text(endpoint));
    objstore_close(store);
}

static void export_addresses(const struct config *c)
{
    export_and_free("listen-client-urls",
                    urls_join(&c->listen_client_urls, ""));
    export_and_free("listen-client-http-urls",
                    urls_join(&c->listen_client_http_urls, ""));
    export_and_free("listen-console-urls",
                    urls_join(&c->listen_console_urls, ""));
    export_and_free("listen-peer-urls", urls_join(&c->listen_peer_urls, ""));
    export_and_free("initial-advertise-peer-urls",
                    urls_join(&c->initial_advertise_peer_urls, ""));
    export_text("initial-cluster", c->initial_cluster);
    export_text("discovery-srv", c->discovery.srv);
    export_text("cluster-dir", c->cluster_dir);
}

static char *absolute_path(const char *path)
{
    char *resolved = path[0] != '/' ? realpath(path, NULL) : NULL;

    return resolved != NULL ? resolved : mem_strdup(path);
}

void setting_metrics_open(const struct config *c)
{
    const char *name;
    const char *form;

    /* Without a backup, its other settings have no effect. */
    for (size_t i = 0; (name = config_flag_name(i, &form)) != NULL; i++)
        if (config_flag_scope(name) == CONFIG_SCOPE_SHARED &&
            (c->backup.url[0] != '\0' ||
             fnmatch("backup-!(url)", name, FNM_EXTMATCH) != 0))
            export_and_free(name, host_setting_text(c, name));
    export_bool("unsafe-no-fsync", c->flags.unsafe_no_fsync);
    export_bool("force-new-cluster", c->flags.force_new_cluster);
    export_and_free("data-dir", absolute_path(c->data_dir));
    export_and_free("wal-dir", absolute_path(c->wal_dir));
    export_text("cert-file", c->client_tls.cert_file);
    if (c->cluster_dir[0] != '\0' && strncmp(c->backup.url, "s3:", 3) == 0)
        export_s3_endpoint_in_use(&c->backup);
    export_addresses(c);
}
