/* Writes a new member's settings and etcdctl's, as variables for a shell or systemd. */
#include "cmd/cluster/host.h"

#include "chorad/base/env_file_systemd.h"
#include "chorad/base/file.h"
#include "chorad/config.h"
#include "chorad/data_dir.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Appends NAME=value and frees `value`. */
static void put_variable(struct buf *out, const char *name, char *value)
{
    env_file_append(out, name, value);
    free(value);
}

static void put_server_flags(const struct env_list *settings, struct buf *out)
{
    for (size_t i = 0; i < settings->count; i++) {
        const struct env_entry *setting = &settings->items[i];
        char *name = config_flag_variable(setting->name);

        if (setting->value[0] != '\0' && strcmp(setting->name, "data-dir") != 0)
            env_file_append(out, name, setting->value);
        free(name);
    }
}

static void put_urls(const struct new_host *new, struct buf *out)
{
    const struct managed_host *host = &new->host;
    const char *listen = managed_listen_address(host);
    int peer_port = host->port + MANAGED_PEER_PORT;
    char *metrics =
        managed_url(managed_is_loopback(listen) ? listen : "127.0.0.1",
                    host->port + MANAGED_METRICS_PORT);

    buf_printf(out, "\n# Listeners.\n");
    put_variable(out, "ETCD_LISTEN_CLIENT_URLS",
                 managed_url(listen, host->port));
    put_variable(out, "ETCD_ADVERTISE_CLIENT_URLS",
                 managed_url(host->address, host->port));
    put_variable(out, "ETCD_LISTEN_PEER_URLS", managed_url(listen, peer_port));
    put_variable(out, "ETCD_INITIAL_ADVERTISE_PEER_URLS",
                 managed_url(host->address, peer_port));
    if (env_list_get(&new->settings, "listen-metrics-urls") == NULL)
        put_variable(out, "ETCD_LISTEN_METRICS_URLS",
                     mem_printf("http%s", strchr(metrics, ':')));
    put_variable(out, "ETCD_LISTEN_JOIN_URLS",
                 managed_url(listen, host->port + MANAGED_JOIN_PORT));
    free(metrics);
}

static void put_certificates(const char *dir, struct buf *out)
{
    static const char *const files[][2] = {
        {"ETCD_CERT_FILE", "server.pem"},
        {"ETCD_KEY_FILE", "server.key"},
        {"ETCD_TRUSTED_CA_FILE", "ca.pem"},
        {"ETCD_PEER_CERT_FILE", "peer.pem"},
        {"ETCD_PEER_KEY_FILE", "peer.key"},
        {"ETCD_PEER_TRUSTED_CA_FILE", "peer-ca.pem"},
    };

    buf_printf(out, "\n# TLS. The member renews its certificates in "
                    "ETCD_CLUSTER_DIR.\n");
    put_variable(out, "ETCD_CLUSTER_DIR", mem_strdup(dir));
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
        put_variable(out, files[i][0], mem_printf("%s/%s", dir, files[i][1]));
    buf_printf(out, "ETCD_CLIENT_CERT_AUTH=true\n"
                    "ETCD_PEER_CLIENT_CERT_AUTH=true\n");
}

void settings_format(const struct site *site, const struct new_host *new,
                     struct buf *out)
{
    const struct managed_host *host = &new->host;
    char *peer_url = managed_url(host->address, host->port + MANAGED_PEER_PORT);

    buf_printf(out,
               "# Written by \"chorad cluster %s\". After a change, restart "
               "the member.\nETCD_NAME=%s\n",
               host->is_founder ? "init" : "join", host->name);
    put_variable(out, "ETCD_DATA_DIR", mem_strdup(site->data_dir));
    if (env_list_get(&new->settings, "audit-log") == NULL)
        env_file_append(out, "ETCD_AUDIT_LOG",
                        data_path(site->data_dir, DATA_AUDIT).text);
    put_server_flags(&new->settings, out);
    put_urls(new, out);
    put_certificates(site->dir, out);
    buf_printf(out, "\n# The file \"peers\" in ETCD_CLUSTER_DIR replaces these "
                    "once it exists.\n");
    put_variable(out, "ETCD_INITIAL_CLUSTER",
                 mem_printf("%s=%s", host->name, peer_url));
    buf_printf(out, "ETCD_INITIAL_CLUSTER_STATE=%s\n",
               host->is_founder ? "new" : "existing");
    /* The identity has a random part, which makes the cluster's ID unique. */
    if (host->is_founder)
        buf_printf(out, "ETCD_INITIAL_CLUSTER_TOKEN=%s\n", host->identity);
    free(peer_url);
}

int settings_check_unused(const struct site *site, struct errmsg *msg)
{
    struct env_list present = {0};
    int err = site_read_settings(site, &present, msg);

    /* write_settings would also put the lines into effect that systemd drops. */
    if (err == 0)
        err = env_file_read(site->settings, &present, msg);
    for (size_t i = 0; err == 0 && i < present.count; i++)
        if (strncmp(present.items[i].name, "ETCD_", 5) == 0)
            err = err_set(msg, ERR_EXISTS,
                          "%s already has settings, such as %s. Remove the "
                          "ETCD_ lines, and pass those that you still need as "
                          "flags",
                          site->settings, present.items[i].name);
    env_list_close(&present);
    return err == ERR_NOTFOUND ? 0 : err;
}

static int save_etcdctl_env(const struct site *site,
                            const struct managed_host *host, struct errmsg *msg)
{
    struct buf text = {0};
    int err;

    buf_printf(&text, "# Source this file to run etcdctl as an administrator.\n"
                      "unset ETCDCTL_DISCOVERY_SRV\n");
    put_variable(&text, "export ETCDCTL_ENDPOINTS",
                 managed_url(host->address, host->port));
    put_variable(&text, "export ETCDCTL_CACERT",
                 mem_printf("%s/ca.pem", site->dir));
    put_variable(&text, "export ETCDCTL_CERT",
                 mem_printf("%s/admin.pem", site->dir));
    put_variable(&text, "export ETCDCTL_KEY",
                 mem_printf("%s/admin.key", site->dir));
    err = file_write_atomic(site->etcdctl_env, text.data, text.len, 0644, msg);
    buf_close(&text);
    return err;
}

bool settings_are_saved(const struct site *site)
{
    struct env_list saved = {0};
    bool are_saved = env_file_read(site->settings, &saved, NULL) == 0 &&
                     env_list_get(&saved, "ETCD_CLUSTER_DIR") != NULL;

    env_list_close(&saved);
    return are_saved;
}

int settings_check_same(const struct site *site, const struct new_host *new,
                        struct errmsg *msg)
{
    struct env_list saved = {0};
    int err = env_file_read(site->settings, &saved, msg);

    for (size_t i = 0; err == 0 && i < new->given.count; i++) {
        const struct env_entry *flag = &new->given.items[i];
        char *name = config_flag_variable(flag->name);
        const char *text = env_list_get(&saved, name);
        char *value =
            config_flag_plain_value(flag->name, text != NULL ? text : "");

        if (strcmp(value, flag->value) != 0)
            err = err_set(msg, ERR_EXISTS,
                          "this host is set up with another --%s. Omit the "
                          "flag, and change %s in %s instead",
                          flag->name, name, site->settings);
        free(value);
        free(name);
    }
    env_list_close(&saved);
    return err;
}

/* Appends the file's existing lines, in a form that both systemd and sh read.
 * systemd ignores a line with "export". sh rejects a comment that starts with
 * ";", and keeps a CR in a value. */
static void put_present_lines(const char *text,
                              const struct env_list *variables, struct buf *out)
{
    while (*text != '\0') {
        int len = (int)strcspn(text, "\r\n");
        struct env_list line = {0};
        const char *value;

        env_file_parse(bytes_of(text, (size_t)len), &line);
        value =
            line.count > 0 ? env_list_get(variables, line.items[0].name) : NULL;
        if (value != NULL)
            env_file_append(out, line.items[0].name, value);
        else
            buf_printf(out, "%s%.*s\n", len == 0 || *text == '#' ? "" : "# ",
                       len, text);
        env_file_end_comment(out);
        env_list_close(&line);
        text += len + (text[len] == '\r');
        text += *text == '\n';
    }
    buf_printf(out, "%s", out->len > 0 ? "\n" : "");
}

static int write_settings(const struct site *site, const struct new_host *new,
                          struct errmsg *msg)
{
    char *temporary = mem_printf("%s.tmp", site->settings);
    struct env_list variables = {0};
    struct buf present = {0};
    struct buf text = {0};
    struct stat status;
    bool is_secret =
        stat(site->settings, &status) == 0 && (status.st_mode & S_IROTH) == 0;
    int err = file_read(site->settings, ENV_FILE_BYTES_MAX, &present, msg);

    env_file_parse(bytes_of(present.data, present.len), &variables);
    buf_append(&present, "", 1);
    put_present_lines((char *)present.data, &variables, &text);
    settings_format(site, new, &text);
    /* A URL with "@" can hold a password. */
    is_secret = is_secret || variables.count > 0 ||
                memchr(text.data, '@', text.len) != NULL;
    /* file_write_atomic would reuse a temporary file that an interrupted
     * command has left, and keep its mode. */
    (void)unlink(temporary);
    if (err == 0 || err == ERR_NOTFOUND)
        err = file_write_atomic(site->settings, text.data, text.len,
                                is_secret ? 0600 : 0644, msg);
    free(temporary);
    env_list_close(&variables);
    buf_close(&present);
    buf_close(&text);
    return err;
}

int settings_save(const struct site *site, const struct new_host *new,
                  struct errmsg *msg)
{
    bool are_saved = settings_are_saved(site);
    int err = are_saved ? 0 : settings_check_unused(site, msg);

    if (err == 0 && !file_exists(site->etcdctl_env))
        err = save_etcdctl_env(site, &new->host, msg);
    if (err == 0 && !are_saved && site->has_service)
        err = paths_save_drop_in(new, msg);
    return err < 0 || are_saved ? err : write_settings(site, new, msg);
}
