/* Reads what a restore needs from the settings of an existing host. */
#include "internal.h"

#include "chorad/base/url.h"
#include "chorad/data_dir.h"
#include "cmd/member_settings.h"

#include <stdlib.h>

static const char *nonempty_setting(const struct env_list *settings,
                                    const char *name)
{
    const char *value = env_list_get(settings, name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

void restore_take_s3_settings(const struct env_list *settings,
                              struct backup_options *o)
{
    const struct {
        const char *name;
        const char **text;
        bool *on;
    } fields[] = {
        {"ETCD_BACKUP_S3_ENDPOINT", &o->s3_endpoint},
        {"ETCD_BACKUP_S3_REGION", &o->s3_region},
        {"ETCD_BACKUP_S3_CA_FILE", &o->s3_ca_file},
        {"ETCD_BACKUP_S3_CREDENTIALS_FILE", &o->s3_credentials_file},
        {"ETCD_BACKUP_S3_INSTANCE_ROLE", NULL, &o->s3_instance_role},
        {"ETCD_BACKUP_S3_UNCONDITIONAL_WRITES", NULL,
         &o->s3_unconditional_writes},
    };

    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        const char *value = nonempty_setting(settings, fields[i].name);

        if (value != NULL && fields[i].on != NULL)
            *fields[i].on |= strspn(value, "1tT") > 0;
        else if (value != NULL && *fields[i].text == NULL)
            *fields[i].text = value;
    }
    member_settings_export_s3_variables(settings);
}

static int take_peer_address(struct host_restore *r, const char *text,
                             struct errmsg *msg)
{
    struct managed_host *host = &r->new->host;
    struct url url = {0};
    int err = url_parse(&url, text, NULL);

    if (err == 0 && managed_check_address(url.host, NULL) == 0 &&
        url.port == host->port + MANAGED_PEER_PORT)
        (void)snprintf(host->address, sizeof(host->address), "%s", url.host);
    else
        err = err_set(msg, ERR_INVALID,
                      "ETCD_INITIAL_ADVERTISE_PEER_URLS in %s must be one URL "
                      "with port %d",
                      r->site->settings, host->port + MANAGED_PEER_PORT);
    url_close(&url);
    return err;
}

/* The restored data must be where the member looks for it. S3 credentials serve this command
 * even if they are on lines that systemd drops. */
int restore_read_settings(const struct site *site, struct env_list *settings,
                          struct errmsg *msg)
{
    struct env_list all = {0};
    int err = env_file_read(site->settings, &all, msg);

    for (size_t i = 0; i < all.count; i++)
        if (strncmp(all.items[i].name, "ETCD_", strlen("ETCD_")) != 0 ||
            strstr(all.items[i].name, "ETCD_BACKUP_") != NULL)
            env_list_set(settings, all.items[i].name, all.items[i].value);
    env_list_close(&all);
    return err < 0 ? err : site_read_settings(site, settings, msg);
}

int restore_take_settings(struct host_restore *r,
                          const struct env_list *settings, struct errmsg *msg)
{
    const char *peer_url =
        nonempty_setting(settings, "ETCD_INITIAL_ADVERTISE_PEER_URLS");
    int err = replaced_find_wal_dir(r->site->data_dir,
                                    env_list_get(settings, "ETCD_WAL_DIR"),
                                    &r->wal_dir, msg);

    if (err < 0)
        return err;
    r->quota = nonempty_setting(settings, "ETCD_QUOTA_BACKEND_BYTES");
    r->options.source.backup.url =
        nonempty_setting(settings, "ETCD_BACKUP_URL");
    restore_take_s3_settings(settings, &r->options.source.backup);
    return take_peer_address(r, peer_url != NULL ? peer_url : "", msg);
}
