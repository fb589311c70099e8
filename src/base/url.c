/* Parses peer and client URLs. The error messages are modeled on those of Go's
 * net/url and etcd's types.NewURLs, which etcd's users know. */
#include "chorad/base/url.h"

#include "chorad/base/mem.h"
#include "chorad/base/quote.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define MAX_PORT 65535

/* The pieces of "scheme://authority/path?rest", pointing into the text. */
struct parts {
    size_t scheme_len;
    const char *authority; /* NULL where there is no "//" */
    size_t authority_len;
    const char *host; /* inside the authority, after "user@" */
    size_t host_len;
    const char *path;
    size_t path_len;
};

/* Sets the message "parse <quoted text>: <why>", as Go's url.Error prints
 * it. */
static int parse_error(struct errmsg *msg, const char *text, const char *why,
                       const char *what, size_t what_len, const char *end)
{
    char *quoted = quote_text(text);

    if (what == NULL) {
        err_set(msg, ERR_INVALID, "parse %s: %s", quoted, why);
    } else {
        char *piece = mem_printf("%.*s", (int)what_len, what);
        char *quoted_piece = quote_text(piece);

        err_set(msg, ERR_INVALID, "parse %s: %s %s%s", quoted, why,
                quoted_piece, end);
        free(quoted_piece);
        free(piece);
    }
    free(quoted);
    return ERR_INVALID;
}

/* Returns the length of the scheme (RFC 3986, section 3.1): 0 if there is none,
 * and -1 if the text starts with a colon. */
static int scheme_length(const char *text)
{
    for (int i = 0;; i++) {
        unsigned char c = (unsigned char)text[i];

        if (isalpha(c) && c < 0x80)
            continue;
        if (i > 0 && (isdigit(c) || c == '+' || c == '-' || c == '.'))
            continue;
        if (c == ':')
            return i == 0 ? -1 : i;
        return 0;
    }
}

/* Returns true for an empty port too, so "http://host:" parses, as in Go. */
static bool all_digits(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (!isdigit((unsigned char)text[i]))
            return false;
    }
    return true;
}

static int check_host(const struct parts *parts, const char *text,
                      struct errmsg *msg)
{
    const char *host = parts->host;
    const char *end = host + parts->host_len;
    const char *port;

    if (parts->host_len > 0 && host[0] == '[') {
        port = memchr(host, ']', parts->host_len);
        if (port == NULL)
            return parse_error(msg, text, "missing ']' in host", NULL, 0, "");
        port++;
    } else {
        port = memchr(host, ':', parts->host_len);
        if (port == NULL)
            port = end;
    }
    if (port < end &&
        (*port != ':' || !all_digits(port + 1, (size_t)(end - port - 1))))
        return parse_error(msg, text, "invalid port", port,
                           (size_t)(end - port), " after host");
    for (const char *at = host; at < end; at++) {
        /* A '%' is allowed only in a bracketed IPv6 address, where it precedes
         * the zone. */
        if (*at == '%' && host[0] != '[')
            return parse_error(msg, text, "invalid URL escape", at,
                               end - at < 3 ? (size_t)(end - at) : 3, "");
        if (strchr(" \\^`{|}", *at) != NULL)
            return parse_error(msg, text, "invalid character", at, 1,
                               " in host name");
    }
    return 0;
}

/* Splits `text` into its parts. ERR_INVALID if its syntax is wrong. */
static int split_url(struct parts *parts, const char *text, struct errmsg *msg)
{
    int scheme_len = scheme_length(text);
    const char *at;

    *parts = (struct parts){0};
    for (at = text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            return parse_error(msg, text,
                               "net/url: invalid control character in URL",
                               NULL, 0, "");
    }
    if (scheme_len < 0)
        return parse_error(msg, text, "missing protocol scheme", NULL, 0, "");
    /* "host:2380" parses with "host" as its scheme. "127.0.0.1:2380", a common
     * mistake, has no valid scheme and gets the error below. */
    if (scheme_len == 0) {
        size_t first = strcspn(text, "/?#");

        if (first > 0 && memchr(text, ':', first) != NULL)
            return parse_error(msg, text,
                               "first path segment in URL cannot contain colon",
                               NULL, 0, "");
        return 0;
    }
    parts->scheme_len = (size_t)scheme_len;
    at = text + scheme_len + 1;
    if (at[0] == '/' && at[1] == '/') {
        const char *user_end;

        parts->authority = at + 2;
        parts->authority_len = strcspn(at + 2, "/?#");
        /* A password may contain '@', so the host follows the last one. */
        user_end = memrchr(parts->authority, '@', parts->authority_len);
        parts->host = user_end == NULL ? parts->authority : user_end + 1;
        at = parts->authority + parts->authority_len;
        parts->host_len = (size_t)(at - parts->host);
        if (check_host(parts, text, msg) < 0)
            return ERR_INVALID;
    }
    parts->path = at;
    parts->path_len = strcspn(at, "?#");
    return 0;
}

static int scheme_of(const char *text, size_t len)
{
    static const char *const names[] = {
        [URL_HTTP] = "http",
        [URL_HTTPS] = "https",
        [URL_UNIX] = "unix",
        [URL_UNIXS] = "unixs",
    };

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strlen(names[i]) == len && strncasecmp(names[i], text, len) == 0)
            return (int)i;
    }
    return -1;
}

/* Returns the colon before the port, or NULL if there is none. check_host has
 * already validated the host. */
static const char *port_colon(const struct parts *parts)
{
    const char *colon;

    if (parts->host_len == 0)
        return NULL;
    colon = memrchr(parts->host, ':', parts->host_len);
    if (colon == NULL)
        return NULL;
    if (parts->host[0] == '[' && colon[-1] != ']')
        return NULL;
    return colon;
}

/* Decodes the zone of "fe80::1%25eth0" in place (RFC 6874). A zone after a bare
 * '%' is taken as it is. */
static void decode_zone(char *host)
{
    char *out = strchr(host, '%');
    const char *in = out;

    if (in == NULL || strncmp(in, "%25", 3) != 0 || in[3] == '\0')
        return;
    for (; *in != '\0'; out++) {
        long code = 0;

        if (in[0] == '%' && isxdigit((unsigned char)in[1]) &&
            isxdigit((unsigned char)in[2]))
            code = strtol((const char[]){in[1], in[2], '\0'}, NULL, 16);
        /* The host is copied into log lines, so it must stay printable. */
        if (code > ' ' && code < 0x7f) {
            *out = (char)code;
            in += 3;
        } else {
            *out = *in++;
        }
    }
    *out = '\0';
}

static void take_host_port(struct url *url, const struct parts *parts,
                           const char *colon)
{
    const char *host = parts->host;
    size_t host_len = (size_t)(colon - host);
    size_t port_len = parts->host_len - host_len - 1;
    int port = 0;

    /* A port above MAX_PORT is not an error here. The loop stops early only to
     * avoid an overflow. */
    for (size_t i = 0; i < port_len && port <= MAX_PORT; i++)
        port = port * 10 + (colon[1 + i] - '0');
    url->port = port;
    if (host_len >= 2 && host[0] == '[') {
        host++;
        host_len -= 2;
    }
    url->host = mem_printf("%.*s", (int)host_len, host);
    decode_zone(url->host);
}

static int take_url(struct url *url, const char *text, struct errmsg *msg)
{
    struct parts parts;
    const char *colon;
    int scheme;

    if (split_url(&parts, text, msg) < 0)
        return ERR_INVALID;
    scheme = scheme_of(text, parts.scheme_len);
    if (scheme < 0)
        return err_set(msg, ERR_INVALID,
                       "URL scheme must be http, https, unix, or unixs: %s",
                       text);
    *url = (struct url){.scheme = (enum url_scheme)scheme};
    if (url_is_unix(url)) {
        /* The socket's path is the host followed by the path. This covers
         * "unix:///run/x", "unix:x" and "unix://localhost:1". */
        url->host = mem_printf("%.*s%.*s", (int)parts.host_len,
                               parts.host == NULL ? "" : parts.host,
                               (int)parts.path_len, parts.path);
    } else {
        colon = port_colon(&parts);
        if (colon == NULL)
            return err_set(
                msg, ERR_INVALID,
                "URL address does not have the form \"host:port\": %s", text);
        if (parts.path_len > 0)
            return err_set(msg, ERR_INVALID, "URL must not contain a path: %s",
                           text);
        take_host_port(url, &parts, colon);
    }
    url->text = mem_strdup(text);
    for (size_t i = 0; i < parts.scheme_len; i++)
        /* URLs are compared as text, and schemes are case-insensitive, so store
         * the scheme in lowercase. */
        url->text[i] = (char)tolower((unsigned char)url->text[i]);
    return 0;
}

int url_parse(struct url *url, const char *text, struct errmsg *msg)
{
    size_t start = strspn(text, " \t\r\n\v\f");
    size_t len = strlen(text + start);
    char *trimmed;
    int err;

    while (len > 0 && strchr(" \t\r\n\v\f", text[start + len - 1]) != NULL)
        len--;
    trimmed = mem_printf("%.*s", (int)len, text + start);
    err = take_url(url, trimmed, msg);
    free(trimmed);
    return err;
}

void url_close(struct url *url)
{
    free(url->text);
    free(url->host);
    *url = (struct url){0};
}

char *url_authority(const struct url *url)
{
    if (url_is_unix(url))
        return mem_strdup("localhost");
    /* A zone has a meaning only on this host, so it is not sent (RFC 6874). */
    return mem_printf(strchr(url->host, ':') != NULL ? "[%.*s]:%d" : "%.*s:%d",
                      (int)strcspn(url->host, "%"), url->host, url->port);
}

static void push_url(struct url_list *urls, struct url url)
{
    urls->items =
        mem_realloc(urls->items, (urls->n + 1) * sizeof(urls->items[0]));
    urls->items[urls->n++] = url;
}

static void drop_doubles(struct url_list *urls)
{
    size_t kept = 0;

    for (size_t i = 1; i < urls->n; i++) {
        if (strcmp(urls->items[i].text, urls->items[kept].text) == 0)
            url_close(&urls->items[i]);
        else
            urls->items[++kept] = urls->items[i];
    }
    if (urls->n > 0)
        urls->n = kept + 1;
}

int urls_parse(struct url_list *urls, const char *text, struct errmsg *msg)
{
    struct url_list list = {0};
    int err = 0;

    for (bool more = true; more && err == 0;) {
        size_t len = strcspn(text, ",");
        char *piece = mem_printf("%.*s", (int)len, text);
        struct url url;

        err = url_parse(&url, piece, msg);
        if (err == 0)
            push_url(&list, url);
        free(piece);
        more = text[len] == ',';
        text += len + more;
    }
    if (err < 0) {
        urls_close(&list);
        return err;
    }
    /* Sort as etcd does, so that lists can be compared item by item. */
    urls_sort(&list);
    drop_doubles(&list);
    urls_close(urls);
    *urls = list;
    return 0;
}

void urls_add(struct url_list *urls, const struct url *url)
{
    struct url copy = *url;

    copy.text = mem_strdup(url->text);
    copy.host = mem_strdup(url->host);
    push_url(urls, copy);
}

static int compare_urls(const void *a, const void *b)
{
    return strcmp(((const struct url *)a)->text, ((const struct url *)b)->text);
}

void urls_sort(struct url_list *urls)
{
    if (urls->n > 1)
        qsort(urls->items, urls->n, sizeof(urls->items[0]), compare_urls);
}

bool urls_equal(const struct url_list *a, const struct url_list *b)
{
    if (a->n != b->n)
        return false;
    for (size_t i = 0; i < a->n; i++) {
        if (strcmp(a->items[i].text, b->items[i].text) != 0)
            return false;
    }
    return true;
}

char *urls_join(const struct url_list *urls, const char *prefix)
{
    struct buf buf = {0};

    for (size_t i = 0; i < urls->n; i++)
        buf_printf(&buf, "%s%s%s", i == 0 ? "" : ",", prefix,
                   urls->items[i].text);
    buf_append(&buf, "", 1);
    return (char *)buf.data;
}

void urls_close(struct url_list *urls)
{
    for (size_t i = 0; i < urls->n; i++)
        url_close(&urls->items[i]);
    free(urls->items);
    *urls = (struct url_list){0};
}
