/* Validates the head of an HTTP/1.1 request before routing. http_parser accepts
 * input that RFC 9112 forbids: unknown transfer codings (section 6.1), missing
 * or repeated hosts (3.2), and white space in names (5.1). This file rejects
 * that input, so that a proxy and the server cannot interpret a request
 * differently. The error responses are modeled on those of Go's server, which
 * etcd uses. */
#include "chorad/http1.h"

#include <string.h>
#include <strings.h>

static const struct http1_fault malformed = {"400 Bad Request",
                                             "400 Bad Request"};
static const struct http1_fault bad_coding = {"501 Not Implemented",
                                              "Unsupported transfer encoding"};
static const struct http1_fault too_long = {
    "431 Request Header Fields Too Large",
    "431 Request Header Fields Too Large"};

#define NO_VERSION                                                             \
    "505 HTTP Version Not Supported: unsupported protocol version"
#define NO_HOST "400 Bad Request: missing required Host header"
#define BAD_HOST "400 Bad Request: malformed Host header"
#define BAD_NAME "400 Bad Request: invalid header name"

static const struct http1_fault no_version = {NO_VERSION, NO_VERSION};
static const struct http1_fault no_host = {NO_HOST, NO_HOST};
static const struct http1_fault bad_host = {BAD_HOST, BAD_HOST};
static const struct http1_fault bad_name = {BAD_NAME, BAD_NAME};
static const struct http1_fault bad_expectation = {"417 Expectation Failed",
                                                   ""};

/* Compares a header's value with `want`, ignoring case and surrounding white
 * space. */
static bool value_is(const struct http1_reader *r, const char *name,
                     const char *want)
{
    const char *value = http1_value(r, name);
    size_t len = strlen(want);

    value += strspn(value, " \t");
    return strncasecmp(value, want, len) == 0 &&
           strspn(value + len, " \t") == strlen(value + len);
}

/* True if Transfer-Encoding is absent or exactly "chunked". With any other
 * value, parsers may disagree about where the message ends. */
static bool is_coding_known(const struct http1_reader *r)
{
    size_t n = http1_count(r, "Transfer-Encoding");

    return n == 0 || (n == 1 && value_is(r, "Transfer-Encoding", "chunked"));
}

static bool is_host_valid(const char *host)
{
    /* The characters that RFC 3986 allows in names, addresses, ports and
     * percent escapes. */
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyz"
                                  "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789!$%&'()*+,-.:;=[]_~";
    size_t len = strspn(host, allowed);

    return strspn(host + len, " \t") == strlen(host + len);
}

static bool has_spaced_name(const struct http1_reader *r)
{
    for (size_t i = 0; i < r->fields_n; i++)
        if (strchr((const char *)r->text.data + r->fields[i].name, ' ') != NULL)
            return true;
    return false;
}

const struct http1_fault *http1_head_fault(const struct http1_reader *r)
{
    /* Parsers that disagree about a body's length allow request smuggling. */
    if (!is_coding_known(r))
        return &bad_coding;
    if (http1_count(r, "Host") > 1)
        return &malformed;
    if (r->parser.http_major != 1)
        return &no_version;
    if (r->parser.http_minor > 0 && http1_count(r, "Host") == 0)
        return &no_host;
    if (!is_host_valid(http1_value(r, "Host")))
        return &bad_host;
    if (has_spaced_name(r))
        return &bad_name;
    if (http1_value(r, "Expect")[0] != '\0' &&
        !value_is(r, "Expect", "100-continue"))
        return &bad_expectation;
    return NULL;
}

const struct http1_fault *http1_error_fault(const struct http1_reader *r,
                                            enum http_errno error)
{
    /* The header fields have already passed their checks, so the error comes
     * after them. */
    if (r->head_done)
        return &malformed;
    if (r->too_long || error == HPE_HEADER_OVERFLOW)
        return &too_long;
    if (error == HPE_INVALID_TRANSFER_ENCODING || !is_coding_known(r))
        return &bad_coding;
    return &malformed;
}

const char *http1_target(const struct http1_reader *r)
{
    const char *path = r->text.len > 0 ? (const char *)r->text.data : "";
    const char *authority;

    if (path[0] == '/')
        return path;
    authority = strstr(path, "://");
    if (authority == NULL)
        return path;
    path = authority + 3;
    path += strcspn(path, "/?");
    return path[0] == '\0' ? "/" : path;
}

void http1_put_fault(struct buf *out, const struct http1_fault *fault)
{
    buf_printf(out,
               "HTTP/1.1 %s\r\n"
               "Content-Type: text/plain; charset=utf-8\r\n"
               "Connection: close\r\n\r\n%s",
               fault->status, fault->text);
}
