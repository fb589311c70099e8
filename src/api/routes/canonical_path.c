/* Redirects a request to its canonical path with 307, as etcd does through Go's
 * ServeMux: "//v3/kv/range" to "/v3/kv/range", and "/v3" to "/v3/". */
#include "internal.h"

#include <ctype.h>
#include <string.h>

/* The longest path and query that are redirected. Escaping can triple the
 * length, and nghttp2 sends at most 64 KiB of headers. */
#define TARGET_MAX 8192

/* Resolves empty, "." and ".." segments. A trailing slash stays. */
static void clean_path(struct buf *out, const char *path, size_t len)
{
    for (size_t at = 0; at < len;) {
        size_t n = strcspn(path + at, "/?");

        if (n == 2 && memcmp(path + at, "..", 2) == 0) {
            while (out->len > 0 && out->data[--out->len] != '/')
                continue;
        } else if (n > 1 || (n == 1 && path[at] != '.')) {
            buf_append(out, "/", 1);
            buf_append(out, path + at, n);
        }
        at += n + 1;
    }
    if (out->len == 0 || path[len - 1] == '/')
        buf_append(out, "/", 1);
}

/* Percent-encodes the path. This includes backslashes, because a browser would
 * follow a redirect to "/\host" to another host. */
static void append_path(struct buf *out, struct bytes path)
{
    for (size_t i = 0; i < path.len; i++) {
        uint8_t c = path.data[i];

        if (isalnum(c) != 0 || strchr("-_.~$&+,/:;=@%", c) != NULL)
            buf_append(out, &c, 1);
        else
            buf_printf(out, "%%%02X", c);
    }
}

static void append_query(struct buf *out, const char *query)
{
    for (const uint8_t *c = (const uint8_t *)query; *c != '\0'; c++)
        buf_printf(out, *c > ' ' && *c < 0x7f ? "%c" : "%%%02x", *c);
}

static void append_link(struct buf *out, const char *url)
{
    static const char special[] = "&<>\"'";
    static const char *const entities[] = {"&amp;", "&lt;", "&gt;", "&#34;",
                                           "&#39;"};

    buf_printf(out, "<a href=\"");
    for (; *url != '\0'; url++) {
        const char *at = strchr(special, *url);

        if (at != NULL)
            buf_printf(out, "%s", entities[at - special]);
        else
            buf_append(out, url, 1);
    }
    buf_printf(out, "\">Temporary Redirect</a>.\n\n");
}

static void send_redirect(struct http_exchange *x, struct bytes path,
                          const char *query)
{
    bool is_get = strcmp(http_method(x), "GET") == 0;
    struct reply reply = {.status = 307};
    struct buf url = {0};

    if (path.len + strlen(query) > TARGET_MAX) {
        reply_error(&reply, 414, "URI Too Long");
        reply_send(x, &reply);
        return;
    }
    append_path(&url, path);
    if (strlen(query) > 1)
        append_query(&url, query);
    buf_append(&url, "", 1);
    http_add_field(x, "location", (const char *)url.data);
    if (is_get || strcmp(http_method(x), "HEAD") == 0)
        reply.content_type = "text/html; charset=utf-8";
    if (is_get)
        append_link(&reply.body, (const char *)url.data);
    reply_send(x, &reply);
    buf_close(&url);
}

bool redirect_to_canonical_path(struct http_exchange *x, bool has_gateway)
{
    static const char old_prefix[] = "/v3beta/";
    const char *target = http_target(x);
    size_t len = strcspn(target, "?");
    const char *query = target + len;
    struct buf path = {0};
    bool changed;

    if (target[0] != '/' || strcmp(http_method(x), "CONNECT") == 0)
        return false;
    /* As in etcd, /v3beta/ becomes /v3/ before the path is cleaned. */
    if (has_gateway && strncmp(target, old_prefix, strlen(old_prefix)) == 0) {
        buf_append(&path, "/v3", 3);
        target += strlen(old_prefix) - 1;
    }
    len = path.len + (size_t)(query - target);
    clean_path(&path, target, (size_t)(query - target));
    /* Cleaning only removes bytes, so the length shows whether it changed the
     * path. */
    changed = path.len != len;
    if (has_gateway && path.len == 3 && memcmp(path.data, "/v3", 3) == 0) {
        buf_append(&path, "/", 1);
        changed = true;
    }
    if (changed)
        send_redirect(x, bytes_of(path.data, path.len), query);
    buf_close(&path);
    return changed;
}
