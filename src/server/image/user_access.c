/* Checks that the process's real user can use the files and ports that a
 * member's settings name. Files are tested with access(2), which checks the
 * real user instead of the effective one. */
#include "user_access.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/mem.h"
#include "chorad/data_dir.h"

#include <errno.h>
#include <fnmatch.h>
#include <fts.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

struct access_check {
    const char *data_dir;
    int err; /* the first error */
    struct errmsg *msg;
};

/* A missing file passes, because root could not use it either. */
static void need_file(struct access_check *check, const char *path, int mode)
{
    if (check->err == 0 && path != NULL && access(path, mode) != 0 &&
        file_exists(path) && !file_is_same(path, check->data_dir))
        check->err = err_set(check->msg, ERR_INVALID, "it cannot %s %s",
                             (mode & W_OK) != 0 ? "write to" : "read", path);
}

/* Checks the nearest directory above `path` that exists. */
static void need_parent(struct access_check *check, const char *path, int mode)
{
    char *copy = mem_strdup(path);
    char *parent = file_nearest_existing(dirname(copy));

    need_file(check, parent, mode);
    free(parent);
    free(copy);
}

static void need_directory(struct access_check *check, const char *path)
{
    if (file_exists(path))
        need_file(check, path, R_OK | W_OK | X_OK);
    else if (path[0] != '\0')
        need_parent(check, path, R_OK | W_OK | X_OK);
}

/* Checks every file in a local backup directory's histories, which are the
 * subdirectories with hexadecimal names. A server that ran as root may have
 * left files there that only root can read. */
static void need_backup_location(struct access_check *check, const char *path)
{
    FTS *tree =
        fts_open((char *[]){(char *)path, NULL},
                 FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_NOSTAT, NULL);

    need_directory(check, path);
    if (tree == NULL)
        return;
    for (FTSENT *entry; check->err == 0 && (entry = fts_read(tree)) != NULL;) {
        if (entry->fts_level == 1 &&
            fnmatch("+([0-9a-f])", entry->fts_name, FNM_EXTMATCH) != 0)
            (void)fts_set(tree, entry, FTS_SKIP);
        else
            need_file(check, entry->fts_path,
                      entry->fts_info == FTS_D ? R_OK | W_OK | X_OK : R_OK);
    }
    (void)fts_close(tree);
}

static void need_tls_files(struct access_check *check,
                           const struct config_tls *tls)
{
    const char *files[] = {tls->cert_file,        tls->key_file,
                           tls->client_cert_file, tls->client_key_file,
                           tls->trusted_ca_file,  tls->crl_file};

    for (size_t i = 0; i < COUNT(files); i++)
        need_file(check, files[i], R_OK);
}

/* --auth-token is "jwt,pub-key=FILE,priv-key=FILE,...". */
static void need_token_keys(struct access_check *check, const char *options)
{
    while ((options = strstr(options, "-key=")) != NULL) {
        char *path;

        options += strlen("-key=");
        path = mem_printf("%.*s", (int)strcspn(options, ","), options);
        need_file(check, path, R_OK);
        free(path);
    }
}

/* Lists nothing after an error. Only need_file judges a path that is missing, is no directory,
 * or may not be opened. */
static void need_listing(struct access_check *check, const char *dir,
                         struct dir_list *list)
{
    struct errmsg cause;
    int err = dir_list_read_if_exists(list, dir, &cause);

    if (err < 0 && check->err == 0 && list->errnum != ENOTDIR &&
        list->errnum != EACCES)
        check->err = err_set(check->msg, err, "it cannot %s", cause.text);
}

/* Checks each directory of a colon-separated list, and the files in it. */
static void need_ca_dirs(struct access_check *check, const char *dirs)
{
    char *copy = mem_strdup(dirs != NULL ? dirs : "");

    for (char *rest = copy; rest != NULL;) {
        const char *dir = strsep(&rest, ":");
        struct dir_list list;

        need_file(check, dir, R_OK);
        need_listing(check, dir, &list);
        for (size_t i = 0; i < list.count; i++) {
            char *path = mem_printf("%s/%s", dir, list.entries[i].name);
            struct stat file;

            if (stat(path, &file) == 0 && S_ISREG(file.st_mode))
                need_file(check, path, R_OK);
            free(path);
        }
        dir_list_close(&list);
    }
    free(copy);
}

static void need_inputs(struct access_check *check, const struct config *c)
{
    const char *files[] = {
        c->config_file,
        c->discovery.cert_file,
        c->discovery.key_file,
        c->discovery.ca_file,
        c->backup.s3_ca_file,
        c->backup.s3_credentials_file,
        "/root/.aws",
        getenv("AWS_CA_BUNDLE"),
        getenv("AWS_CONFIG_FILE"),
        getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
        getenv("AWS_SHARED_CREDENTIALS_FILE"),
        getenv("AWS_WEB_IDENTITY_TOKEN_FILE"),
        getenv("SSL_CERT_FILE"),
    };

    for (size_t i = 0; i < COUNT(files); i++)
        need_file(check, files[i], R_OK);
    need_ca_dirs(check, getenv("SSL_CERT_DIR"));
    need_tls_files(check, &c->client_tls);
    need_tls_files(check, &c->peer_tls);
    need_token_keys(check, c->auth_token);
}

/* DATA_AUDIT needs no check, because it changes its owner with the data. */
static void need_audit_log(struct access_check *check, const char *dir)
{
    struct data_path usual = data_path(check->data_dir, DATA_AUDIT);
    struct dir_list list;

    if (strcmp(dir, usual.text) == 0 || file_is_same(dir, usual.text))
        return;
    need_directory(check, dir);
    need_listing(check, dir, &list);
    for (size_t i = 0; i < list.count; i++)
        if (fnmatch("*.log", list.entries[i].name, 0) == 0)
            need_file(check, data_path(dir, list.entries[i].name).text,
                      R_OK | W_OK);
    dir_list_close(&list);
}

static void need_outputs(struct access_check *check, const struct config *c)
{
    const char *backup = strcasestr(c->backup.url, "file:///");

    need_parent(check, c->data_dir, R_OK | X_OK);
    if (c->wal_dir[0] != '\0')
        need_parent(check, c->wal_dir, R_OK | X_OK);
    need_directory(check, c->cluster_dir);
    need_audit_log(check, c->audit_log);
    if (backup != NULL)
        need_backup_location(check, backup + strlen("file://"));
    for (size_t i = 0; i < c->log_outputs.n; i++) {
        const char *output = c->log_outputs.items[i];

        if (strcmp(output, "default") == 0 || strcmp(output, "stdout") == 0 ||
            strcmp(output, "stderr") == 0)
            continue;
        need_file(check, output, W_OK);
        if (!file_exists(output) || c->enable_log_rotation)
            need_parent(check, output, W_OK | X_OK);
    }
}

/* Docker sets this sysctl to 0 in a container's own network namespace. */
static long first_unprivileged_port(void)
{
    struct buf text = {0};
    long port = 1024;

    if (file_read("/proc/sys/net/ipv4/ip_unprivileged_port_start", 64, &text,
                  NULL) == 0) {
        buf_append(&text, "", 1);
        port = strtol((const char *)text.data, NULL, 10);
    }
    buf_close(&text);
    return port;
}

static void need_addresses(struct access_check *check,
                           const struct url_list *urls)
{
    for (size_t i = 0; i < urls->n && check->err == 0; i++) {
        const struct url *url = &urls->items[i];

        if (url_is_unix(url)) {
            need_file(check, url->host, W_OK);
            need_parent(check, url->host, W_OK | X_OK);
        } else if (url->port > 0 && url->port < first_unprivileged_port()) {
            check->err = err_set(check->msg, ERR_INVALID,
                                 "port %d is privileged", url->port);
        }
    }
}

int user_access_check(const struct config *c, struct errmsg *msg)
{
    const struct url_list *listeners[] = {
        &c->listen_client_urls,  &c->listen_client_http_urls,
        &c->listen_peer_urls,    &c->listen_metrics_urls,
        &c->listen_console_urls, &c->listen_join_urls};
    struct access_check check = {.data_dir = c->data_dir, .msg = msg};

    if (c->memory_mlock)
        return err_set(msg, ERR_INVALID, "--memory-mlock needs CAP_IPC_LOCK");
    need_inputs(&check, c);
    need_outputs(&check, c);
    for (size_t i = 0; i < COUNT(listeners); i++)
        need_addresses(&check, listeners[i]);
    return check.err;
}
