/* Parses the endpoints of outgoing calls. Does no I/O. */
#include "internal.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

static bool cut_prefix(const char **text, const char *prefix)
{
    size_t len = strlen(prefix);

    if (strncmp(*text, prefix, len) != 0)
        return false;
    *text += len;
    return true;
}

/* Parses a unix socket's path. Its last component is the TLS server name. */
static void read_unix(const char *path, struct endpoint *out)
{
    const char *name = strrchr(path, '/');

    (void)cut_prefix(&path, "//");
    out->target = mem_printf("unix:%s", path);
    out->server_name = mem_strdup(name == NULL ? path : name + 1);
}

/* An IPv6 address has brackets, or else several colons. */
static bool has_ip_address(const char *authority)
{
    char *host = mem_printf("%.*s", (int)strcspn(authority, ":"), authority);
    struct in_addr ipv4;
    bool is_ipv4 = inet_pton(AF_INET, host, &ipv4) == 1;

    free(host);
    return is_ipv4 || authority[0] == '[' ||
           strchr(authority, ':') != strrchr(authority, ':');
}

static void read_authority(const char *text, struct endpoint *out)
{
    char *authority = mem_printf("%.*s", (int)strcspn(text, "/?#"), text);

    out->target = mem_printf("dns:///%s", authority);
    if (has_ip_address(authority))
        free(authority);
    else
        out->authority = authority;
}

int endpoint_parse(const char *text, bool tls, struct endpoint *out,
                   struct errmsg *msg)
{
    const char *rest = text;

    *out = (struct endpoint){.tls = tls};
    if (cut_prefix(&rest, "unix:") || cut_prefix(&rest, "unixs:")) {
        out->tls = strncmp(text, "unixs:", strlen("unixs:")) == 0;
        read_unix(rest, out);
        return 0;
    }
    /* As in etcd's Go client, http:// is plaintext even if certificates are
     * configured. */
    if (cut_prefix(&rest, "https://"))
        out->tls = true;
    else if (cut_prefix(&rest, "http://"))
        out->tls = false;
    else if (strstr(rest, "://") != NULL)
        return err_set(msg, ERR_INVALID,
                       "endpoint \"%s\" has an unsupported scheme; use http:// "
                       "or https://",
                       text);
    if (strcspn(rest, "/?#") == 0)
        return err_set(msg, ERR_INVALID, "endpoint \"%s\" has no host", text);
    read_authority(rest, out);
    return 0;
}

void endpoint_close(struct endpoint *endpoint)
{
    free(endpoint->target);
    free(endpoint->authority);
    free(endpoint->server_name);
}
