/* Completes a command's options from the settings of its member, by the command's flag groups. */
#include "cmd/member_settings.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"
#include "chorad/managed.h"
#include "chorad/store.h"
#include "cmd/connection.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct completion {
    const struct member_settings *member;
    const struct config *config;
    struct options *options;
    struct arena *arena;
    struct buf taken; /* describes each value, after ", " */
};

static const char *path_in(struct completion *c, const char *dir,
                           const char *name)
{
    return arena_take_string(c->arena, mem_printf("%s/%s", dir, name));
}

static const char *path_beside(struct completion *c, const char *file,
                               const char *name)
{
    return path_in(c, dirname(arena_strdup(c->arena, file)), name);
}

static bool is_given(const char *text)
{
    return text != NULL && text[0] != '\0';
}

/* ---- directories ---- */

static int complete_directories(struct completion *c, struct errmsg *msg)
{
    struct options *options = c->options;
    int err = member_settings_check(c->member, msg);

    if (err < 0)
        return options->data_dir == NULL ? err : 0;
    if (options->data_dir == NULL) {
        options->data_dir = c->config->data_dir;
        buf_printf(&c->taken, ", the data directory %s", options->data_dir);
    }
    if (options->wal_dir == NULL && is_given(c->config->wal_dir) &&
        file_is_same(options->data_dir, c->config->data_dir)) {
        options->wal_dir = c->config->wal_dir;
        buf_printf(&c->taken, ", the WAL directory %s", options->wal_dir);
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

static const char *local_url(struct completion *c, const struct url *listened)
{
    const char *host = listened->host;

    if (host[0] != '\0' && strcmp(host, "0.0.0.0") != 0 &&
        strcmp(host, "::") != 0)
        return listened->text;
    return arena_take_string(
        c->arena, mem_printf("http%s://127.0.0.1:%d",
                             url_has_tls(listened) ? "s" : "", listened->port));
}

/* The certificate that a managed member has issued itself is valid for the loopback address,
 * which works even after the host's address has changed. Any other has the advertised name. */
static const char *find_tls_endpoint(struct completion *c)
{
    const struct config *config = c->config;
    const struct url *listened =
        find_tcp_url(&config->listen_client_urls, URL_HTTPS);
    const struct url *advertised =
        find_tcp_url(&config->advertise_client_urls, URL_HTTPS);

    if (listened == NULL)
        return NULL;
    if (advertised == NULL ||
        (is_given(config->cluster_dir) &&
         file_is_same(config->client_tls.cert_file,
                      path_in(c, config->cluster_dir, "server.pem"))))
        return local_url(c, listened);
    return advertised->text;
}

/* Without a managed host's admin certificate, the command presents the member's own, if the
 * member asks for one. A Kubernetes secret has the CA in ca.crt. */
static struct member_access find_client_files(struct completion *c)
{
    const struct config_tls *tls = &c->config->client_tls;
    const char *dir = c->config->cluster_dir;
    const char *beside = path_beside(c, tls->cert_file, "ca.crt");
    bool has_own = is_given(tls->client_cert_file);

    if (is_given(dir))
        return (struct member_access){.cacert = path_in(c, dir, "ca.pem"),
                                      .cert = path_in(c, dir, "admin.pem"),
                                      .key = path_in(c, dir, "admin.key")};
    if (!is_given(tls->trusted_ca_file))
        return (struct member_access){.cacert =
                                          file_exists(beside) ? beside : NULL};
    return (struct member_access){
        .cacert = tls->trusted_ca_file,
        .cert = has_own ? tls->client_cert_file : tls->cert_file,
        .key = has_own ? tls->client_key_file : tls->key_file};
}

static void complete_tls_connection(struct completion *c)
{
    struct member_access found = find_client_files(c);

    found.endpoint = find_tls_endpoint(c);
    if (found.endpoint != NULL &&
        (found.key == NULL || access(found.key, R_OK) == 0))
        c->options->member_access = found;
}

/* The lock is tried only while the port is open, or it could keep the member from starting. */
static bool serves_at(const struct config *config, const struct url *url)
{
    int fd;
    int err;

    if (url_is_unix(url) ||
        managed_dial(url->host[0] != '\0' ? url->host : "127.0.0.1", url->port,
                     &fd, NULL) < 0)
        return false;
    (void)close(fd);
    err = store_lock_shared(data_path(config->data_dir, DATA_STORE).text, &fd,
                            NULL);
    if (fd >= 0)
        (void)close(fd);
    return err == ERR_BUSY;
}

/* A host's settings file applies to every process there, including scripts for another server at
 * the default endpoint. It gives the endpoint only if its member serves and no such server does. */
static bool keeps_default_endpoint(const struct completion *c)
{
    const struct url_list *urls = &c->config->listen_client_urls;

    if (c->member->file_variables.count == 0)
        return false;
    for (size_t i = 0; i < urls->n; i++)
        if ((urls->items[i].port == TOOL_DEFAULT_PORT ||
             !tool_default_port_is_open()) &&
            serves_at(c->config, &urls->items[i]))
            return false;
    return true;
}

/* The endpoint and the TLS files are taken only together, so that the member's certificate never
 * goes to another server. */
static void complete_connection(struct completion *c)
{
    const struct options *options = c->options;
    struct member_access *own = &c->options->member_access;
    const struct url *plain =
        find_tcp_url(&c->config->listen_client_urls, URL_HTTP);

    if (options->endpoints != tool_default_endpoints ||
        options->cluster.dir != NULL || is_given(options->cacert) ||
        is_given(options->cert) || is_given(options->key) ||
        options->insecure_skip_tls_verify || keeps_default_endpoint(c))
        return;
    if (plain == NULL || is_given(c->config->cluster_dir))
        complete_tls_connection(c);
    if (plain != NULL && own->endpoint == NULL)
        own->endpoint = local_url(c, plain);
    if (own->endpoint != NULL)
        buf_printf(&c->taken, ", the endpoint %s", own->endpoint);
    if (own->cert != NULL)
        buf_printf(&c->taken, ", the certificate %s", own->cert);
}

/* ---- the CA that signs client certificates ---- */

/* Returns whether it has found the CA. */
static bool complete_ca_dir(struct completion *c)
{
    const char *trusted = c->config->client_tls.trusted_ca_file;
    const char *dir = c->config->cluster_dir;

    if (!is_given(dir) &&
        file_is_same(trusted, path_beside(c, trusted, "ca.pem")) &&
        access(path_beside(c, trusted, "ca.key"), R_OK) == 0)
        dir = dirname(arena_strdup(c->arena, trusted));
    if (c->options->ca_dir != NULL || !is_given(dir))
        return false;
    c->options->ca_dir = dir;
    buf_printf(&c->taken, ", the CA in %s", dir);
    return true;
}

/* An application's certificate identifies it only at a member that checks certificates. */
static bool wants_application_ca(const struct completion *c)
{
    const struct config_tls *tls = &c->config->client_tls;
    const struct options *options = c->options;
    const char *cacert = options->member_access.endpoint != NULL
                             ? options->member_access.cacert
                             : options->cacert;

    return tls->client_cert_auth && options->cluster.dir == NULL &&
           !tool_is_from_flag(options->endpoints, "ETCDCTL_ENDPOINTS") &&
           cacert != NULL && file_is_same(cacert, tls->trusted_ca_file);
}

/* "chorad certs" connects only to the cluster whose CA it uses. */
static void complete_access(struct completion *c, uint64_t flags)
{
    if ((flags & F_CA_DIR) != 0 &&
        (file_exists(path_in(c, c->options->out, "ca.key")) ||
         !complete_ca_dir(c)))
        return;
    complete_connection(c);
    if ((flags & F_APP_ISSUE) != 0 && wants_application_ca(c))
        (void)complete_ca_dir(c);
}

/* Without a directory, the doctor examines the running cluster. */
static bool works_offline(uint64_t flags, const struct options *options)
{
    return (flags & F_DATA_DIR) != 0 &&
           ((flags & F_CONNECTION) == 0 || options->data_dir != NULL ||
            options->wal_dir != NULL);
}

int member_settings_complete(const struct command *command,
                             struct options *options, struct arena *arena,
                             struct errmsg *msg)
{
    const struct member_settings *member = options->member;
    struct completion c = {
        .member = member, .options = options, .arena = arena};
    uint64_t flags = command->flags;
    int err = 0;

    if (member == NULL || (flags & (F_MEMBER | F_SITE)) != 0)
        return 0;
    c.config = &member->config;
    if (works_offline(flags, options))
        err = complete_directories(&c, msg);
    else if ((flags & F_CONNECTION) != 0 &&
             member_settings_check(member, NULL) == 0)
        complete_access(&c, flags);
    if ((flags & F_BACKUP) != 0 &&
        member_settings_fill_backup(member, &options->backup))
        buf_printf(&c.taken, ", the backup location");
    if (c.taken.len > 0)
        member_settings_announce(member, "%.*s", (int)c.taken.len - 2,
                                 (const char *)c.taken.data + 2);
    /* "backup prune" deletes, so it takes no location that may be another member's. */
    if ((flags & (F_BACKUP | F_PRUNE)) == F_BACKUP)
        member_settings_take_backup(member->host_backup, &options->backup);
    buf_close(&c.taken);
    return err;
}
