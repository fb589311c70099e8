/* Completes a command's options from the settings of its member. */
#include "cmd/member_defaults.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"
#include "chorad/managed.h"
#include "chorad/store.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *path_in(struct member_defaults *defaults, const char *dir,
                           const char *name)
{
    return arena_take_string(defaults->arena, mem_printf("%s/%s", dir, name));
}

static const char *path_beside(struct member_defaults *defaults,
                               const char *file, const char *name)
{
    return path_in(defaults, dirname(arena_strdup(defaults->arena, file)),
                   name);
}

static bool is_given(const char *text)
{
    return text != NULL && text[0] != '\0';
}

/* ---- directories ---- */

static int take_directories(struct member_defaults *defaults,
                            struct data_dirs *options, struct errmsg *msg)
{
    const struct config *config = &defaults->member->config;
    int err = member_settings_check(defaults->member, msg);

    if (err < 0)
        return options->data_dir == NULL ? err : 0;
    if (options->data_dir == NULL) {
        options->data_dir = config->data_dir;
        buf_printf(&defaults->taken, ", the data directory %s",
                   options->data_dir);
    }
    if (options->wal_dir == NULL && is_given(config->wal_dir) &&
        file_is_same(options->data_dir, config->data_dir)) {
        options->wal_dir = config->wal_dir;
        buf_printf(&defaults->taken, ", the WAL directory %s",
                   options->wal_dir);
    }
    return 0;
}

/* ---- the connection ---- */

static const struct url *find_tcp_url(const struct url_list *urls,
                                      enum url_scheme scheme)
{
    for (size_t i = 0; i < urls->n; i++)
        if (urls->items[i].scheme == scheme && urls->items[i].port != 0)
            return &urls->items[i];
    return NULL;
}

static const char *local_url(struct member_defaults *defaults,
                             const struct url *listened)
{
    const char *host = listened->host;

    if (host[0] != '\0' && strcmp(host, "0.0.0.0") != 0 &&
        strcmp(host, "::") != 0)
        return listened->text;
    return arena_take_string(defaults->arena,
                             mem_printf("http%s://127.0.0.1:%d",
                                        url_has_tls(listened) ? "s" : "",
                                        listened->port));
}

/* The certificate that a managed member has issued itself is valid for the loopback address,
 * which works even after the host's address has changed. Any other has the advertised name. */
static const char *find_tls_endpoint(struct member_defaults *defaults)
{
    const struct config *config = &defaults->member->config;
    const struct url *listened =
        find_tcp_url(&config->listen_client_urls, URL_HTTPS);
    const struct url *advertised =
        find_tcp_url(&config->advertise_client_urls, URL_HTTPS);

    if (listened == NULL)
        return NULL;
    if (advertised == NULL ||
        (is_given(config->cluster_dir) &&
         file_is_same(config->client_tls.cert_file,
                      path_in(defaults, config->cluster_dir, "server.pem"))))
        return local_url(defaults, listened);
    return advertised->text;
}

/* Without a managed host's admin certificate, the command presents the member's own, if the
 * member asks for one. A Kubernetes secret has the CA in ca.crt. */
static struct member_access find_client_files(struct member_defaults *defaults)
{
    const struct config_tls *tls = &defaults->member->config.client_tls;
    const char *dir = defaults->member->config.cluster_dir;
    const char *beside = path_beside(defaults, tls->cert_file, "ca.crt");
    bool has_own = is_given(tls->client_cert_file);

    if (is_given(dir))
        return (struct member_access){
            .cacert = path_in(defaults, dir, "ca.pem"),
            .cert = path_in(defaults, dir, "admin.pem"),
            .key = path_in(defaults, dir, "admin.key")};
    if (!is_given(tls->trusted_ca_file))
        return (struct member_access){.cacert =
                                          file_exists(beside) ? beside : NULL};
    return (struct member_access){
        .cacert = tls->trusted_ca_file,
        .cert = has_own ? tls->client_cert_file : tls->cert_file,
        .key = has_own ? tls->client_key_file : tls->key_file};
}

static void take_tls_connection(struct member_defaults *defaults,
                                struct member_access *own)
{
    struct member_access found = find_client_files(defaults);

    found.endpoint = find_tls_endpoint(defaults);
    if (found.endpoint != NULL &&
        (found.key == NULL || access(found.key, R_OK) == 0))
        *own = found;
}

/* The lock is tried only while the port is open, or it could keep the member from starting. */
static bool serves_at(const struct config *config, const struct url *url)
{
    int fd;
    int err;

    if (url_is_unix(url) ||
        !tool_port_is_open(url->host[0] != '\0' ? url->host : "127.0.0.1",
                           url->port))
        return false;
    err = store_lock_shared(data_path(config->data_dir, DATA_STORE).text, &fd,
                            NULL);
    if (fd >= 0)
        (void)close(fd);
    return err == ERR_BUSY;
}

/* A host's settings file applies to every process there, including scripts for another server at
 * the default endpoint. It gives the endpoint only if its member serves and no such server does. */
static bool keeps_default_endpoint(const struct member_defaults *defaults)
{
    const struct url_list *urls = &defaults->member->config.listen_client_urls;

    if (defaults->member->file_variables.count == 0)
        return false;
    for (size_t i = 0; i < urls->n; i++)
        if ((urls->items[i].port == TOOL_DEFAULT_PORT ||
             !tool_default_port_is_open()) &&
            serves_at(&defaults->member->config, &urls->items[i]))
            return false;
    return true;
}

/* The endpoint and the TLS files are taken only together, so that the member's certificate never
 * goes to another server. */
void member_defaults_take_connection(struct member_defaults *defaults,
                                     struct connection_options *options)
{
    struct member_access *own = &options->member_access;
    const struct url *plain =
        find_tcp_url(&defaults->member->config.listen_client_urls, URL_HTTP);

    options->member = defaults->member;
    if (member_settings_check(defaults->member, NULL) < 0 ||
        tool_target(options).origin != FLAG_FROM_DEFAULT ||
        options->dir != NULL || is_given(options->cacert.text) ||
        is_given(options->cert.text) || is_given(options->key.text) ||
        options->insecure_skip_tls_verify || keeps_default_endpoint(defaults))
        return;
    if (plain == NULL || is_given(defaults->member->config.cluster_dir))
        take_tls_connection(defaults, own);
    if (plain != NULL && own->endpoint == NULL)
        own->endpoint = local_url(defaults, plain);
    if (own->endpoint != NULL)
        buf_printf(&defaults->taken, ", the endpoint %s", own->endpoint);
    if (own->cert != NULL)
        buf_printf(&defaults->taken, ", the certificate %s", own->cert);
}

/* ---- the CA that signs client certificates ---- */

bool member_defaults_take_ca_dir(struct member_defaults *defaults,
                                 const char **ca_dir)
{
    const char *trusted = defaults->member->config.client_tls.trusted_ca_file;
    const char *dir = defaults->member->config.cluster_dir;

    if (member_settings_check(defaults->member, NULL) < 0)
        return false;
    if (!is_given(dir) &&
        file_is_same(trusted, path_beside(defaults, trusted, "ca.pem")) &&
        access(path_beside(defaults, trusted, "ca.key"), R_OK) == 0)
        dir = dirname(arena_strdup(defaults->arena, trusted));
    if (*ca_dir != NULL || !is_given(dir))
        return false;
    *ca_dir = dir;
    buf_printf(&defaults->taken, ", the CA in %s", dir);
    return true;
}

/* ---- the backup location ---- */

bool member_defaults_take_backup(struct member_defaults *defaults,
                                 struct backup_options *options)
{
    if (!member_settings_fill_backup(defaults->member, options))
        return false;
    buf_printf(&defaults->taken, ", the backup location");
    return true;
}

/* ---- all of a command's options ---- */

/* Each is NULL if the command lacks those flags. */
struct shared_options {
    struct data_dirs *dirs;
    struct connection_options *connection;
    struct backup_options *backup;
};

static struct shared_options find_shared_options(const struct command *command,
                                                 void *options)
{
    return (struct shared_options){
        flags_find_shared(command->flags, options, data_dir_flags),
        flags_find_shared(command->flags, options, connection_flags),
        flags_find_shared(command->flags, options, backup_location_flags)};
}

struct member_settings *member_defaults_find(const struct command *command,
                                             void *options)
{
    struct shared_options shared = find_shared_options(command, options);

    if (shared.dirs == NULL &&
        (command->skips_member_defaults ||
         (shared.connection == NULL && shared.backup == NULL)))
        return NULL;
    return member_settings_find(
        shared.connection != NULL ? shared.connection->dir : NULL);
}

/* Without a directory, the doctor examines the running cluster. */
static bool works_offline(const struct shared_options *shared)
{
    return shared->dirs != NULL &&
           (shared->connection == NULL || shared->dirs->data_dir != NULL ||
            shared->dirs->wal_dir != NULL);
}

int member_defaults_apply(const struct command *command,
                          const struct invocation *call, struct arena *arena,
                          struct errmsg *msg)
{
    struct member_defaults defaults = {.member = call->member, .arena = arena};
    struct shared_options shared = {0};
    int err = 0;

    if (call->member == NULL || command->skips_member_defaults)
        return 0;
    if (command->take_defaults != NULL)
        command->take_defaults(&defaults, call->options);
    else
        shared = find_shared_options(command, call->options);
    if (works_offline(&shared))
        err = take_directories(&defaults, shared.dirs, msg);
    else if (shared.connection != NULL)
        member_defaults_take_connection(&defaults, shared.connection);
    if (shared.backup != NULL)
        (void)member_defaults_take_backup(&defaults, shared.backup);
    if (defaults.taken.len > 0)
        member_settings_announce(call->member, "%.*s",
                                 (int)defaults.taken.len - 2,
                                 (const char *)defaults.taken.data + 2);
    if (shared.backup != NULL)
        member_settings_take_backup(call->member->host_backup, shared.backup);
    buf_close(&defaults.taken);
    return err;
}
