/* Loads a member's settings and its TLS files, without starting the member. */
#include "server/next_start.h"

#include "chorad/auth.h"
#include "chorad/base/clock.h"
#include "chorad/base/defaults.h"
#include "chorad/base/env_file_systemd.h"
#include "chorad/base/file.h"
#include "chorad/data_dir.h"
#include "chorad/filter.h"
#include "chorad/managed.h"
#include "chorad/objstore.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

char *next_start_settings_file(const char *cluster_dir)
{
    char *copy = mem_strdup(cluster_dir);
    char *path = mem_printf("%s/chorad.env", dirname(copy));

    free(copy);
    if (file_exists(path) || !file_is_same(cluster_dir, MANAGED_DEFAULT_DIR))
        return path;
    free(path);
    return mem_strdup(DEFAULT_SETTINGS_FILE);
}

int next_start_read(struct bytes text, bool is_for_systemd,
                    struct env_list *variables, struct errmsg *msg)
{
    struct errmsg mistake;

    if (!is_for_systemd)
        env_file_parse(text, variables);
    else if (env_file_parse_systemd(text, variables, &mistake) < 0)
        return err_set(msg, ERR_INVALID, "%s", mistake.text);
    return 0;
}

int next_start_parse(const struct env_list *variables, struct config *config,
                     struct errmsg *msg)
{
    char **env = mem_zalloc((variables->count + 1) * sizeof(*env));
    char program[] = "chorad";
    enum config_action action;

    for (size_t i = 0; i < variables->count; i++)
        env[i] = mem_printf("%s=%s", variables->items[i].name,
                            variables->items[i].value);
    config_trim_environment(env);
    action = config_load(1, (char *[]){program, NULL}, env, config, msg);
    for (size_t i = 0; i < variables->count; i++)
        free(env[i]);
    free(env);
    config->start_empty_after = NULL; /* it pointed into `env` */
    return action == CONFIG_RUN ? 0 : ERR_INVALID;
}

static int load_tls_files(const struct config_tls *tls,
                          const struct url_list *urls, struct errmsg *msg)
{
    const struct tls_settings settings = {
        .cert_file = tls->cert_file,
        .key_file = tls->key_file,
        .client_cert_file = tls->client_cert_file,
        .client_key_file = tls->client_key_file,
        .trusted_ca_file = tls->trusted_ca_file,
        .crl_file = tls->crl_file};
    bool is_needed = false;
    struct tls *loaded;
    int err;

    for (size_t i = 0; i < urls->n; i++)
        is_needed |= url_has_tls(&urls->items[i]);
    if (!is_needed || (tls->auto_tls && tls->cert_file[0] == '\0' &&
                       tls->key_file[0] == '\0'))
        return 0;
    err = tls_open(&settings, clock_wall_s(), &loaded, msg);
    if (err == 0)
        tls_close(loaded);
    return err;
}

static int check_host_name(const struct config *config, struct errmsg *msg)
{
    struct managed_host host;
    int err = managed_host_read(config->cluster_dir, &host, msg);

    if (err == 0 && strcmp(host.name, config->name) != 0)
        return err_set(msg, ERR_INVALID,
                       "ETCD_NAME is %s, but %s belongs to the member %s",
                       config->name, config->cluster_dir, host.name);
    return err;
}

/* An S3 location is left out, because its credentials may come from outside the file. */
static int check_backup_url(const char *url, struct errmsg *msg)
{
    struct objstore *store = NULL;
    int err;

    if (url[0] == '\0' || strstr(url, "s3://") != NULL)
        return 0;
    err = objstore_open(&store, url, &(struct objstore_options){0}, msg);
    objstore_close(store);
    return err < 0 ? err_wrap(msg, err, "ETCD_BACKUP_URL") : 0;
}

int next_start_check_keys(const struct config *config, struct errmsg *msg)
{
    struct auth_tokens *tokens;
    char *recipients;
    int err;

    if (auth_tokens_open(config->auth_token, config->auth_token_ttl_s, &tokens,
                         msg) < 0)
        return err_wrap(msg, ERR_INVALID, "--auth-token");
    auth_tokens_close(tokens);
    if (config->backup.encrypt_to.n == 0)
        return 0;
    recipients = config_flag_text(config, "backup-encrypt-to");
    err = filter_check_recipients(recipients, msg);
    free(recipients);
    return err < 0 ? err_wrap(msg, err, "--backup-encrypt-to") : 0;
}

static int check_log_directories(const struct config_strs *outputs,
                                 struct errmsg *msg)
{
    int err = 0;

    for (size_t i = 0; i < outputs->n && err == 0; i++) {
        char *copy = mem_strdup(outputs->items[i]);

        if (copy[0] == '/' && !file_exists(dirname(copy)))
            err = err_set(msg, ERR_NOTFOUND,
                          "the directory of the log output %s does not exist",
                          outputs->items[i]);
        free(copy);
    }
    return err;
}

static int check_wal_location(const struct config *config, struct errmsg *msg)
{
    if (config->wal_dir[0] == '\0' || config->data_dir[0] == '\0' ||
        file_exists(config->wal_dir) ||
        !file_exists(data_path(config->data_dir, DATA_STORE_FILE).text))
        return 0;
    return err_set(msg, ERR_NOTFOUND,
                   "%s has a database, but the WAL directory %s does not exist",
                   config->data_dir, config->wal_dir);
}

static int check_listen_addresses(const struct config *config,
                                  struct errmsg *msg)
{
    const struct url *url = next_start_find_bind_error(config, EADDRNOTAVAIL);

    if (url == NULL)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "the host does not have the address of %s%s", url->text,
                   config->cluster_dir[0] != '\0'
                       ? "; if its address has changed, run \"chorad cluster "
                         "set-address ADDRESS\""
                       : "");
}

int next_start_check(const struct config *config, struct errmsg *msg)
{
    int err = config->cluster_dir[0] != '\0' ? check_host_name(config, msg) : 0;

    if (err == 0)
        err = check_backup_url(config->backup.url, msg);
    if (err == 0)
        err = next_start_check_keys(config, msg);
    if (err == 0)
        err = check_log_directories(&config->log_outputs, msg);
    if (err == 0)
        err = check_wal_location(config, msg);
    if (err == 0)
        err = check_listen_addresses(config, msg);
    if (err == 0)
        err = load_tls_files(&config->peer_tls, &config->listen_peer_urls, msg);
    if (err == 0)
        err = load_tls_files(&config->client_tls, &config->listen_client_urls,
                             msg);
    return err;
}

int next_start_load(const struct env_list *variables, struct config *config,
                    struct errmsg *msg)
{
    int err = next_start_parse(variables, config, msg);

    return err < 0 ? err : next_start_check(config, msg);
}
