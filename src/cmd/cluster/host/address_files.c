/* Replaces a host's address in its settings and in etcdctl's variables. All other text
 * stays as the operator has saved it. */
#include "cmd/cluster/host.h"

#include "chorad/base/address.h"
#include "chorad/base/env_file.h"
#include "chorad/base/file.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define EDITED_MAX_BYTES ((size_t)1 << 20)

struct address_change {
    const struct managed_host *from;
    const struct managed_host *to;
};

/* Returns what replaces the old address in the variable, or NULL to keep it. */
static const char *replacement_in(const char *name,
                                  const struct address_change *change)
{
    const char *address = change->to->address;
    char normal[ADDRESS_TEXT_MAX];

    if (strstr(name, "_ADVERTISE_") != NULL ||
        strcmp(name, "ETCD_INITIAL_CLUSTER") == 0 ||
        strcmp(name, "ETCDCTL_ENDPOINTS") == 0)
        return address;
    if (strncmp(name, "ETCD_LISTEN_", strlen("ETCD_LISTEN_")) != 0)
        return NULL;
    if (managed_is_loopback(change->to->address))
        return address;
    /* When the host leaves a loopback address, only the listeners that require
     * a client certificate or a token are opened to the network. */
    if (managed_is_loopback(change->from->address))
        return strcmp(name, "ETCD_LISTEN_CLIENT_URLS") == 0 ||
                       strcmp(name, "ETCD_LISTEN_PEER_URLS") == 0 ||
                       strcmp(name, "ETCD_LISTEN_JOIN_URLS") == 0
                   ? "0.0.0.0"
                   : NULL;
    /* A listener cannot have a DNS name. */
    return address_normal(address, normal, sizeof(normal)) ? address : NULL;
}

/* Returns the address as it appears in a URL, with its delimiters. */
static char *address_in_url(const char *address)
{
    return mem_printf(strchr(address, ':') != NULL ? "://[%s]:" : "://%s:",
                      address);
}

static void append_replaced(struct buf *out, const char *line, const char *from,
                            const char *to)
{
    char *old = address_in_url(from);
    char *new = address_in_url(to);

    for (const char *at; (at = strcasestr(line, old)) != NULL;
         line = at + strlen(old))
        buf_printf(out, "%.*s%s", (int)(at - line), line, new);
    buf_printf(out, "%s", line);
    free(old);
    free(new);
}

static void append_edited(struct buf *out, const char *line,
                          const struct address_change *change)
{
    const char *from = change->from->address;
    struct env_list variables = {0};
    struct url url = {0};
    const char *endpoint;
    const char *to;

    env_file_parse(bytes_of_string(line), &variables);
    to = variables.count > 0 ? replacement_in(variables.items[0].name, change)
                             : NULL;
    /* etcdctl's endpoint can have an older address than host.json: if the
     * operator edits the address in the settings, the member copies it to
     * host.json at startup. So a single endpoint's host is replaced, whatever
     * it is. */
    endpoint = env_list_get(&variables, "ETCDCTL_ENDPOINTS");
    if (endpoint != NULL && strchr(endpoint, ',') == NULL &&
        url_parse(&url, endpoint, NULL) == 0)
        from = url.host;
    if (to != NULL)
        append_replaced(out, line, from, to);
    else
        buf_printf(out, "%s", line);
    url_close(&url);
    env_list_close(&variables);
}

int settings_replace_file(const char *path, const struct buf *text,
                          struct errmsg *msg)
{
    char *real = realpath(path, NULL);
    struct stat status;
    int err;

    if (real == NULL || stat(real, &status) != 0) {
        free(real);
        return err_errno(msg, errno, "stat %s", path);
    }
    err = file_write_atomic(real, text->data, text->len, status.st_mode & 0777,
                            msg);
    if (err == 0 && geteuid() == 0 &&
        lchown(real, status.st_uid, status.st_gid) != 0)
        err = err_errno(msg, errno, "chown %s", real);
    free(real);
    return err;
}

static int read_edited(const char *path, const struct address_change *change,
                       struct buf *out, struct errmsg *msg)
{
    struct buf text = {0};
    int err = file_read(path, EDITED_MAX_BYTES, &text, msg);
    const char *at;

    *buf_reserve(&text, 1) = '\0';
    at = (const char *)text.data;
    if (strlen(at) != text.len)
        err = err_set(msg, ERR_INVALID,
                      "%s contains NUL bytes; save it as UTF-8", path);
    while (err == 0 && *at != '\0') {
        char *line = mem_printf("%.*s", (int)strcspn(at, "\n") + 1, at);

        append_edited(out, line, change);
        at += strlen(line);
        free(line);
    }
    buf_close(&text);
    return err;
}

/* Parses the URLs of the variable `name` into *urls. Returns ERR_NOTFOUND, with
 * *urls still set, if none of them has `address` as its host. */
static int read_advertised(const struct env_list *settings, const char *name,
                           const char *address, struct url_list *urls,
                           struct errmsg *msg)
{
    const char *value = env_list_get(settings, name);

    if (value != NULL && urls_parse(urls, value, msg) < 0)
        return err_wrap(msg, ERR_INVALID, "%s", name);
    for (size_t i = 0; i < urls->n; i++)
        if (strcmp(urls->items[i].host, address) == 0)
            return 0;
    return ERR_NOTFOUND;
}

static int check_advertised(const struct buf *text,
                            const struct address_change *change,
                            struct url_list *peer_urls, struct errmsg *msg)
{
    const char *address = change->to->address;
    struct env_list settings = {0};
    struct url_list client_urls = {0};
    int peer;
    int client;

    env_file_parse(bytes_of(text->data, text->len), &settings);
    peer = read_advertised(&settings, "ETCD_INITIAL_ADVERTISE_PEER_URLS",
                           address, peer_urls, msg);
    client = read_advertised(&settings, "ETCD_ADVERTISE_CLIENT_URLS", address,
                             &client_urls, msg);
    urls_close(&client_urls);
    env_list_close(&settings);
    if (peer == ERR_INVALID || client == ERR_INVALID)
        return ERR_INVALID;
    if (peer_urls->n > 0 && (peer == 0 || client == 0))
        return 0;
    return err_set(msg, ERR_INVALID,
                   "found no advertised URL with the old address %s. Put %s "
                   "into ETCD_INITIAL_ADVERTISE_PEER_URLS and "
                   "ETCD_ADVERTISE_CLIENT_URLS, and run this again",
                   change->from->address, address);
}

int address_replace(const struct site *site, const struct managed_host *from,
                    const struct managed_host *to, struct url_list *peer_urls,
                    struct errmsg *msg)
{
    const struct address_change change = {from, to};
    struct buf settings = {0};
    struct buf etcdctl = {0};
    int err = read_edited(site->settings, &change, &settings, msg);

    if (err == 0 && check_advertised(&settings, &change, peer_urls, msg) < 0)
        err = err_wrap(msg, ERR_INVALID, "%s", site->settings);
    if (err == 0 && file_exists(site->etcdctl_env))
        err = read_edited(site->etcdctl_env, &change, &etcdctl, msg);
    if (err == 0 && etcdctl.len > 0)
        err = settings_replace_file(site->etcdctl_env, &etcdctl, msg);
    if (err == 0)
        err = settings_replace_file(site->settings, &settings, msg);
    buf_close(&settings);
    buf_close(&etcdctl);
    return err;
}
