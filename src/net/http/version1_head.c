/* Writes the status line, headers and trailers of an HTTP/1.1 response. Header
 * names are capitalized as in Go's net/http. */
#include "internal.h"

#include <stdio.h>
#include <string.h>

/* A buffer that is large enough for most response heads. */
struct head_text {
    struct connection *connection;
    size_t len;
    char data[2048];
};

static void flush_head(struct head_text *h)
{
    connection_put(h->connection, h->data, h->len);
    h->len = 0;
}

static void add_text(struct head_text *h, const char *text, size_t len)
{
    if (len > sizeof(h->data) - h->len)
        flush_head(h);
    if (len > sizeof(h->data)) {
        connection_put(h->connection, text, len);
        return;
    }
    memcpy(h->data + h->len, text, len);
    h->len += len;
}

/* Appends a header with its name capitalized: "content-type" becomes
 * "Content-Type". */
static void add_field(struct head_text *h, const char *name, const char *value)
{
    size_t len = strlen(name);
    size_t at;
    bool first = true;

    add_text(h, name, len);
    at = h->len - len;
    for (; at < h->len; at++) {
        if (first && h->data[at] >= 'a' && h->data[at] <= 'z')
            h->data[at] = (char)(h->data[at] - ('a' - 'A'));
        first = h->data[at] == '-';
    }
    add_text(h, ": ", 2);
    add_text(h, value, strlen(value));
    add_text(h, "\r\n", 2);
}

static void add_status(struct head_text *h, const struct head1 *head)
{
    unsigned status = head->response->status;
    const char *reason = http1_reason(status);
    char unknown[32];
    char number[] = {(char)('0' + status / 100), (char)('0' + status / 10 % 10),
                     (char)('0' + status % 10), ' '};

    if (reason[0] == '\0') {
        (void)snprintf(unknown, sizeof(unknown), "status code %u", status);
        reason = unknown;
    }
    add_text(h, head->minor > 0 ? "HTTP/1.1 " : "HTTP/1.0 ", 9);
    add_text(h, number, sizeof(number));
    add_text(h, reason, strlen(reason));
    add_text(h, "\r\n", 2);
}

static void add_length(struct head_text *h, const struct head1 *head)
{
    const struct http_exchange *x = head->x;
    size_t len = head->response->body.len;
    char text[24];

    /* A response that must not send a body has a Content-Length only if the
     * handler supplied a body, as it does for HEAD (RFC 9110, 9.3.2). */
    if (head->upgrades || head->streams || (x->bodiless && len == 0))
        return;
    (void)snprintf(text, sizeof(text), "%zu", len);
    add_field(h, "content-length", text);
}

void head1_put(struct connection *connection, const struct head1 *head)
{
    const struct http_response *response = head->response;
    struct head_text h;

    /* No initializer, to avoid zeroing `data` for every response. */
    h.connection = connection;
    h.len = 0;
    add_status(&h, head);
    for (unsigned i = 0; i < head->x->added_n; i++)
        add_field(&h, head->x->added[i].name, head->x->added[i].value);
    for (size_t i = 0; i < response->fields_n; i++)
        add_field(&h, response->fields[i].name, response->fields[i].value);
    add_field(&h, "date", http_date());
    add_length(&h, head);
    /* HTTP/1.0 clients assume that the connection closes unless the response
     * says keep-alive (RFC 9112, appendix C.2.2). */
    if (head->closes && head->minor > 0)
        add_field(&h, "connection", "close");
    else if (!head->closes && head->minor == 0)
        add_field(&h, "connection", "keep-alive");
    if (head->streams && !head->x->bodiless && head->minor > 0)
        add_field(&h, "transfer-encoding", "chunked");
    add_text(&h, "\r\n", 2);
    flush_head(&h);
}

void head1_put_end(struct connection *connection, const struct http_exchange *x)
{
    struct head_text h;

    h.connection = connection;
    h.len = 0;
    add_text(&h, "0\r\n", 3);
    for (unsigned i = x->head_n; i < x->added_n; i++)
        add_field(&h, x->added[i].name, x->added[i].value);
    add_text(&h, "\r\n", 2);
    flush_head(&h);
}
