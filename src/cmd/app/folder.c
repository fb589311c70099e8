/* Reads and writes the folder of an application:
 *
 *   user                    its name, which also marks the folder as its own
 *   password                if it logs in with one
 *   client.pem, client.key  if it has a certificate
 *   ca.pem                  if the command has verified the members with a CA file
 *   ca-1.pem, ca-2.pem ...  each certificate of that file
 *   endpoints               the client URLs, separated by commas
 *   etcdctl.env             all of these, as etcdctl's variables */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/trim.h"
#include "chorad/pki.h"
#include "cmd/certs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_FILE_BYTES_MAX 4096

static const char *folder_path(struct app_session *s,
                               const struct app_folder *folder,
                               const char *file)
{
    return arena_take_string(&s->arena, mem_printf("%s/%s", folder->dir, file));
}

/* ---- reading ---- */

/* *out is NULL if the file is missing. */
static int read_text_file(struct app_session *s, const char *path,
                          const char **out)
{
    struct buf text = {0};
    int err = file_read(path, TEXT_FILE_BYTES_MAX, &text, &s->msg);
    struct bytes line = trim_text(bytes_of(text.data, text.len));

    *out = err < 0 ? NULL
                   : arena_take_string(&s->arena,
                                       mem_printf("%.*s", (int)line.len,
                                                  (const char *)line.data));
    buf_close(&text);
    return err == ERR_NOTFOUND ? 0 : err;
}

static int require_empty_dir(struct app_session *s, const char *path)
{
    struct dir_list list;
    bool is_empty = true;
    int err = dir_list_read_if_exists(&list, path, &s->msg);

    if (err < 0)
        return err;
    for (size_t i = 0; i < list.count; i++)
        is_empty &= list.entries[i].name[0] == '.' ||
                    strcmp(list.entries[i].name, "lost+found") == 0 ||
                    strcmp(list.entries[i].name, "user.tmp") == 0;
    dir_list_close(&list);
    return is_empty
               ? 0
               : err_set(
                     &s->msg, ERR_EXISTS,
                     "%s has other files, so nothing was changed; pass a new "
                     "folder as --out",
                     path);
}

/* The other files are only replaced, which follows no link. */
static int refuse_links(struct app_session *s, const struct app_folder *folder)
{
    static const char *const read_files[] = {"user", "password", "client.pem",
                                             "client.key"};
    int err = 0;

    for (size_t i = 0;
         i < sizeof(read_files) / sizeof(read_files[0]) && err == 0; i++)
        err = app_host_refuse_links(s, folder_path(s, folder, read_files[i]));
    return err;
}

int app_folder_read(struct app_session *s, const char *out,
                    struct app_folder *folder)
{
    const char *user = NULL;
    int err;

    *folder = (struct app_folder){.dir = out != NULL ? out : s->name};
    if (out != NULL ? out[0] == '\0'
                    : s->name[0] == '.' || strchr(s->name, '/') != NULL)
        return err_set(&s->msg, ERR_INVALID,
                       "\"%s\" cannot name the folder; pass another as --out",
                       folder->dir);
    err = out == NULL ? app_host_default_folder(s, &folder->dir) : 0;
    if (err == 0)
        err = refuse_links(s, folder);
    if (err == 0)
        err = read_text_file(s, folder_path(s, folder, "user"), &user);
    if (err < 0 || user == NULL)
        return err < 0 ? err : require_empty_dir(s, folder->dir);
    if (bytes_cmp(bytes_of_string(user), trim_text(bytes_of_string(s->name))) !=
        0)
        return err_set(
            &s->msg, ERR_EXISTS,
            "%s belongs to another user, so nothing was changed; pass a new "
            "folder as --out",
            folder->dir);
    folder->has_certificate =
        pki_read_client(folder_path(s, folder, "client.pem"), &s->arena,
                        &folder->certificate) &&
        bytes_cmp(folder->certificate.user, bytes_of_string(s->name)) == 0;
    return read_text_file(s, folder_path(s, folder, "password"),
                          &folder->password);
}

/* ---- writing ---- */

static int write_text_file(struct app_session *s, const char *path,
                           const char *line, mode_t mode)
{
    const char *text = arena_take_string(&s->arena, mem_printf("%s\n", line));

    return file_write_atomic(path, text, strlen(text), mode, &s->msg);
}

int app_folder_create(struct app_session *s, const struct app_folder *folder)
{
    int err = file_make_dirs(folder->dir, &s->msg);

    return err < 0 ? err
                   : write_text_file(s, folder_path(s, folder, "user"), s->name,
                                     0644);
}

int app_folder_set_password(struct app_session *s, struct app_folder *folder,
                            const char *password)
{
    const char *path = folder_path(s, folder, "password");

    folder->password =
        password != NULL ? arena_strdup(&s->arena, password) : NULL;
    return password != NULL ? write_text_file(s, path, password, 0600)
                            : file_remove_durably(path, &s->msg);
}

/* Go, and so etcdctl, misses a PEM block that directly follows a byte order mark. An empty first
 * line takes the mark that an editor may add. Unlike a comment, it also suits programs that only
 * cut off the BEGIN and END lines. `text` receives what was written. */
static int copy_pem_file(struct app_session *s, const char *from,
                         const char *to, mode_t mode, struct bytes *text)
{
    struct buf data = {0};
    struct buf copy = {0};
    int err = file_read(from, PKI_FILE_MAX_BYTES, &data, &s->msg);
    struct bytes content;

    trim_lines(&data);
    content = trim_text(bytes_of(data.data, data.len));
    buf_append(&copy, "\n", 1);
    buf_append(&copy, content.data, content.len);
    buf_append(&copy, "\n", 1);
    *text = bytes_of(arena_dup(&s->arena, copy.data, copy.len), copy.len);
    if (err == 0)
        err = file_write_atomic(to, copy.data, copy.len, mode, &s->msg);
    buf_close(&copy);
    buf_close(&data);
    return err;
}

static int copy_ca_file(struct app_session *s, struct app_folder *folder)
{
    struct bytes bundle;
    int err = copy_pem_file(s, s->connection.config.ca_file,
                            folder_path(s, folder, "ca.pem"), 0644, &bundle);

    return err < 0 ? err
                   : certs_split_cas(folder->dir, bundle, &folder->ca_count,
                                     &s->msg);
}

/* Also removes the CRLF and the byte order marks from the credentials that the folder keeps. */
static int rewrite_credentials(struct app_session *s, struct app_folder *folder)
{
    const char *cert = folder_path(s, folder, "client.pem");
    const char *key = folder_path(s, folder, "client.key");
    struct bytes text;
    int err = folder->password != NULL
                  ? app_folder_set_password(s, folder, folder->password)
                  : 0;

    if (err == 0 && folder->has_certificate)
        err = copy_pem_file(s, cert, cert, 0644, &text);
    if (err == 0 && folder->has_certificate && file_exists(key))
        err = copy_pem_file(s, key, key, 0600, &text);
    return err;
}

static bool has_ca_file(const struct app_session *s)
{
    const char *path = s->connection.config.ca_file;

    return path != NULL && path[0] != '\0';
}

static int write_env_file(struct app_session *s,
                          const struct app_folder *folder,
                          const char *endpoints)
{
    char *path = realpath(folder->dir, NULL);
    char *origin = mem_printf("%s %" PRIx64 " %" PRIx64, endpoints,
                              (uint64_t)folder->certificate.ca_id,
                              folder->certificate.from_s);
    struct buf text = {0};
    int err;

    app_compose_script(
        &text,
        &(struct app_script){.user = s->name,
                             .origin = origin,
                             .dir = path != NULL ? path : folder->dir,
                             .has_ca = has_ca_file(s),
                             .has_certificate = folder->has_certificate,
                             .has_password = folder->password != NULL ||
                                             folder->certificate.is_gateway});
    err = file_write_atomic(folder_path(s, folder, "etcdctl.env"), text.data,
                            text.len, 0644, &s->msg);
    buf_close(&text);
    free(origin);
    free(path);
    return err;
}

/* ---- the endpoints ---- */

static bool has_tls_scheme(const char *url)
{
    return strstr(url, "https://") == url || strstr(url, "unixs:") == url;
}

static const char *end_url_list(struct app_session *s, struct buf *list)
{
    const char *text = arena_take_string(
        &s->arena, mem_printf("%.*s", (int)list->len,
                              list->len > 0 ? (const char *)list->data : ""));

    buf_close(list);
    return text;
}

static const char *given_endpoints(struct app_session *s)
{
    const struct client_config *config = &s->connection.config;
    const char *scheme = client_config_has_tls(config) ? "https://" : "http://";
    struct buf list = {0};

    for (size_t i = 0; i < config->n_endpoints; i++) {
        const char *url = config->endpoints[i];
        bool is_bare = strstr(url, "://") == NULL && strstr(url, "unix") != url;

        buf_printf(&list, "%s%s%s", i > 0 ? "," : "", is_bare ? scheme : "",
                   url);
    }
    return end_url_list(s, &list);
}

/* Gives each of the host's addresses the scheme of the command's connection. */
static const char *host_endpoints(struct app_session *s, const char *addresses)
{
    const char *scheme =
        has_tls_scheme(given_endpoints(s)) ? "https://" : "http://";
    struct buf list = {0};
    char *rest;

    for (const char *address =
             strtok_r(arena_strdup(&s->arena, addresses), ", ", &rest);
         address != NULL; address = strtok_r(NULL, ", ", &rest))
        buf_printf(&list, "%s%s%s", list.len > 0 ? "," : "",
                   strstr(address, "://") == NULL ? scheme : "", address);
    return end_url_list(s, &list);
}

/* Lists the voters' URLs that use TLS if, and only if, the command does. */
static int advertised_endpoints(struct app_session *s, const char **out)
{
    const Etcdserverpb__MemberListResponse *members;
    bool uses_tls = has_tls_scheme(given_endpoints(s));
    struct buf list = {0};
    int err = admin_members(s->admin, &members, &s->msg);

    for (size_t i = 0; err == 0 && i < members->n_members; i++) {
        const Etcdserverpb__Member *member = members->members[i];

        for (size_t k = 0; k < member->n_clienturls && !member->islearner; k++)
            if (has_tls_scheme(member->clienturls[k]) == uses_tls)
                buf_printf(&list, "%s%s", list.len > 0 ? "," : "",
                           member->clienturls[k]);
    }
    *out = end_url_list(s, &list);
    return err;
}

/* Any user may read its own roles. */
static int try_credentials(struct app_session *s,
                           const struct app_folder *folder,
                           const char *endpoints)
{
    struct client_config config = s->connection.config;
    struct admin *own = admin_new(&(struct admin_config){
        .client = &config, .timeout_ns = s->connection.timeout_ns});
    struct admin_names roles;
    int err;

    config.cert_file =
        folder->has_certificate ? folder_path(s, folder, "client.pem") : NULL;
    config.key_file =
        folder->has_certificate ? folder_path(s, folder, "client.key") : NULL;
    config.user = folder->password != NULL ? s->name : NULL;
    config.password = folder->password;
    err = admin_connect(own, endpoints, &s->msg);
    if (err == 0 && folder->certificate.is_gateway && folder->password == NULL)
        err = admin_members(
            own, &(const Etcdserverpb__MemberListResponse *){NULL}, &s->msg);
    else if (err == 0)
        err = admin_user_roles(own, s->name, &roles, &s->msg);
    admin_close(own);
    return err;
}

static const char *advise_on_refusal(const struct app_session *s,
                                     const struct app_folder *folder, int err)
{
    if (!folder->has_certificate && s->connection.config.cert_file != NULL)
        return "If the members require a client certificate, run the command "
               "again with --ca-dir";
    if (folder->has_certificate && err == ERR_USER_EMPTY)
        return "A certificate identifies a user only if the members have "
               "--client-cert-auth";
    return "Check the members' logs";
}

/* Behind NAT or in containers, the advertised URLs may be unreachable from here. */
int app_folder_finish(struct app_session *s, struct app_folder *folder)
{
    const char *on_host = app_host_endpoints(s);
    const char *endpoints = "";
    int err = rewrite_credentials(s, folder);
    int refusal;

    if (err == 0)
        err = advertised_endpoints(s, &endpoints);
    refusal = err < 0 ? err : try_credentials(s, folder, endpoints);
    if (err == 0 && refusal < 0 && strcmp(endpoints, given_endpoints(s)) != 0) {
        refusal = try_credentials(s, folder, given_endpoints(s));
        if (refusal == 0 || endpoints[0] == '\0')
            endpoints = given_endpoints(s);
    }
    if (err == 0 && refusal < 0)
        app_warn(s, "the cluster did not accept the credentials in %s: %s. %s.",
                 folder->dir, s->msg.text,
                 advise_on_refusal(s, folder, refusal));
    if (on_host != NULL) {
        folder->container_endpoints = endpoints;
        endpoints = host_endpoints(s, on_host);
    }
    if (err == 0 && has_ca_file(s))
        err = copy_ca_file(s, folder);
    if (err == 0)
        err = write_text_file(s, folder_path(s, folder, "endpoints"), endpoints,
                              0644);
    return err < 0 ? err : write_env_file(s, folder, endpoints);
}
