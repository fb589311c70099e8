/* Matches a certificate's names against the dialed host, the allowed names or
 * the client's address. Does no I/O. */
#include "internal.h"

#include "chorad/base/address.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* As in Go, an error gives only the number of names if there are at least this
 * many. */
#define NAMES_REPORTED 100

/* ---- lists --------------------------------------------------------------- */

static bool list_has(const struct tls_list *list, const char *text)
{
    for (size_t i = 0; i < list->n; i++)
        if (strcmp(list->items[i], text) == 0)
            return true;
    return false;
}

/* ---- host names ---------------------------------------------------------- */

/* True if `name` consists of non-empty labels of letters, digits, "_" and "-",
 * none of which begins with "-". The first label of a pattern may be "*". */
static bool is_host_name(const char *name, size_t len, bool is_pattern)
{
    size_t label = 0; /* offset of the current label */

    for (size_t i = 0; i <= len; i++) {
        char c = i < len ? name[i] : '.';

        if (c == '.') {
            if (i == label)
                return false;
            label = i + 1;
        } else if (c == '*') {
            if (!is_pattern || i != 0 || len < 2 || name[1] != '.')
                return false;
        } else if (c == '-' ? i == label
                            : c != '_' && !(c >= '0' && c <= '9') &&
                                  !((c | 0x20) >= 'a' && (c | 0x20) <= 'z')) {
            return false;
        }
    }
    return true;
}

static bool match_name(const char *pattern, const char *host)
{
    size_t host_len = strlen(host);
    size_t len = strlen(pattern);

    if (host_len > 0 && host[host_len - 1] == '.')
        host_len--;
    /* As in Go, if either is not a valid host name, they must be equal except
     * for case. */
    if (!is_host_name(host, host_len, false) ||
        !is_host_name(pattern, len, true))
        return len > 0 && strcmp(pattern, ".") != 0 &&
               strcasecmp(pattern, host) == 0;
    if (pattern[0] == '*') {
        const char *dot = memchr(host, '.', host_len);

        if (dot == NULL)
            return false;
        host_len -= (size_t)(dot - host);
        host = dot;
        pattern++;
        len--;
    }
    return len == host_len && strncasecmp(pattern, host, len) == 0;
}

/* Returns true if `host` is an IP address, and writes its normalized form. An
 * IPv6 address may have brackets. */
static bool host_address(const char *host, char *out, size_t size)
{
    size_t len = strlen(host);
    char inner[INET6_ADDRSTRLEN];

    if (len < 3 || host[0] != '[' || host[len - 1] != ']')
        return address_normal(host, out, size);
    if (len - 2 >= sizeof(inner))
        return false;
    memcpy(inner, host + 1, len - 2);
    inner[len - 2] = '\0';
    return address_normal(inner, out, size);
}

static bool has_host(const struct tls_identity *identity, const char *host)
{
    char address[INET6_ADDRSTRLEN];

    if (host_address(host, address, sizeof(address)))
        return list_has(&identity->ip_addresses, address);
    for (size_t i = 0; i < identity->dns_names.n; i++)
        if (match_name(identity->dns_names.items[i], host))
            return true;
    return false;
}

static int refuse_host(const struct tls_list *names, const char *what,
                       const char *host, struct errmsg *msg)
{
    struct buf text = {0};
    int err;

    if (names->n >= NAMES_REPORTED)
        return err_set(
            msg, ERR_INVALID,
            "x509: certificate is valid for %zu %s, but none matched %s",
            names->n, what, host);
    for (size_t i = 0; i < names->n; i++)
        buf_printf(&text, "%s%s", i > 0 ? ", " : "", names->items[i]);
    err =
        err_set(msg, ERR_INVALID, "x509: certificate is valid for %.*s, not %s",
                (int)text.len, (const char *)text.data, host);
    buf_close(&text);
    return err;
}

int names_check_host(const struct tls_identity *identity, const char *host,
                     struct errmsg *msg)
{
    char address[INET6_ADDRSTRLEN];
    bool no_names = identity->dns_names.n == 0 && identity->ip_addresses.n == 0;

    /* The checks after this one only select the error message, in Go's
     * order. */
    if (has_host(identity, host))
        return 0;
    if (no_names && match_name(identity->common_name, host))
        return err_set(msg, ERR_INVALID,
                       "x509: certificate relies on legacy Common Name field, "
                       "use SANs instead");
    if (host_address(host, address, sizeof(address))) {
        if (identity->ip_addresses.n == 0)
            return err_set(
                msg, ERR_INVALID,
                "x509: cannot validate certificate for %s because it "
                "doesn't contain any IP SANs",
                host);
        return refuse_host(&identity->ip_addresses, "IP SANs", host, msg);
    }
    if (identity->dns_names.n == 0)
        return err_set(
            msg, ERR_INVALID,
            "x509: certificate is not valid for any names, but wanted "
            "to match %s",
            host);
    return refuse_host(&identity->dns_names, "names", host, msg);
}

bool names_are_allowed(const struct tls_identity *identity,
                       const struct tls_settings *settings)
{
    const struct tls_list *hostnames = &settings->allowed_hostnames;

    if (settings->allowed_cns.n > 0)
        return list_has(&settings->allowed_cns, identity->common_name);
    for (size_t i = 0; i < hostnames->n; i++)
        if (has_host(identity, hostnames->items[i]))
            return true;
    return hostnames->n == 0;
}

/* ---- the client's source address ------------------------------------- */

/* True if one of the certificate's DNS names matches `name`, a result of the
 * reverse lookup. Unlike in match_name, "*" matches any number of labels. */
static bool covers_name(const struct tls_list *dns_names, const char *name)
{
    size_t len = strlen(name);

    if (len > 0 && name[len - 1] == '.')
        len--;
    for (size_t i = 0; i < dns_names->n; i++) {
        const char *own = dns_names->items[i];
        size_t own_len = strlen(own);

        if (strncmp(own, "*.", 2) == 0) {
            if (len >= own_len - 1 &&
                memcmp(name + len - (own_len - 1), own + 1, own_len - 1) == 0)
                return true;
        } else if (len == own_len && memcmp(name, own, len) == 0) {
            return true;
        }
    }
    return false;
}

static int refuse_address(const struct tls_identity *identity, const char *ip,
                          const struct tls_lookups *lookups, struct errmsg *msg)
{
    char *names = list_quote(&identity->dns_names);
    const char *why = lookups->error;
    int err = err_set(msg, ERR_INVALID,
                      "tls: \"%s\" does not match any of DNSNames %s%s%s%s", ip,
                      names, why != NULL ? " (" : "", why != NULL ? why : "",
                      why != NULL ? ")" : "");

    free(names);
    return err;
}

int tls_check_address(const struct tls_session *session, const char *ip,
                      const struct tls_lookups *lookups, struct errmsg *msg)
{
    const struct tls_identity *identity = session->identity;
    char address[INET6_ADDRSTRLEN];
    char looked_up[INET6_ADDRSTRLEN];

    if (identity == NULL || session->context->settings.skip_client_san_verify)
        return 0;
    /* Check the IP addresses first, because DNS may take seconds or be down. */
    if (identity->ip_addresses.n > 0 && has_host(identity, ip))
        return 0;
    if (identity->dns_names.n == 0)
        return identity->ip_addresses.n == 0
                   ? 0
                   : names_check_host(identity, ip, msg);
    if (lookups == NULL)
        return err_set(msg, ERR_AGAIN,
                       "the certificate's DNS names must be resolved first");
    for (size_t i = 0; i < lookups->names.n; i++)
        if (covers_name(&identity->dns_names, lookups->names.items[i]))
            return 0;
    if (address_normal(ip, address, sizeof(address)))
        for (size_t i = 0; i < lookups->addresses.n; i++)
            if (address_normal(lookups->addresses.items[i], looked_up,
                               sizeof(looked_up)) &&
                strcmp(address, looked_up) == 0)
                return 0;
    return refuse_address(identity, ip, lookups, msg);
}
