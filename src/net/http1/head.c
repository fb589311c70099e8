/* Validates the head of an HTTP/1.1 request before routing. The parser accepts
 * input that RFC 9112 forbids: unknown transfer codings (section 6.1), and
 * missing or repeated hosts (3.2). This file rejects that input, so that a
 * proxy and the server cannot interpret a request differently. The error
 * responses are modeled on those of Go's server, which etcd uses. */
#include "internal.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

const struct http1_fault http1_malformed = {"400 Bad Request",
                                            "400 Bad Request"};
static const struct http1_fault bad_coding = {"501 Not Implemented",
                                              "Unsupported transfer encoding"};
const struct http1_fault http1_too_long = {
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
const struct http1_fault http1_bad_name = {BAD_NAME, BAD_NAME};
static const struct http1_fault bad_expectation = {"417 Expectation Failed",
                                                   ""};

/* Compares a header's value with `want`, ignoring case. */
static bool value_is(const struct http1_reader *r, const char *name,
                     const char *want)
{
    return strcasecmp(http1_value(r, name), want) == 0;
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

    return host[strspn(host, allowed)] == '\0';
}

const struct http1_fault *http1_head_fault(const struct http1_reader *r)
{
    /* Parsers that disagree about a body's length allow request smuggling. */
    if (!is_coding_known(r))
        return &bad_coding;
    if (http1_count(r, "Host") > 1)
        return &http1_malformed;
    if (r->major != 1)
        return &no_version;
    if (r->minor > 0 && http1_count(r, "Host") == 0)
        return &no_host;
    if (!is_host_valid(http1_value(r, "Host")))
        return &bad_host;
    if (http1_value(r, "Expect")[0] != '\0' &&
        !value_is(r, "Expect", "100-continue"))
        return &bad_expectation;
    return NULL;
}

const struct http1_fault *http1_syntax_fault(const struct http1_reader *r)
{
    return is_coding_known(r) ? &http1_malformed : &bad_coding;
}

bool http1_is_request(const struct http1_reader *r)
{
    const uint8_t *line = r->line.data;
    size_t n = 0;

    if (r->part != HTTP1_START)
        return true;
    while (n < r->line.len && http1_is_token_char(line[n]))
        n++;
    if (n == 0 || n + 1 >= r->line.len || line[n] != ' ')
        return false;
    /* "PRI" begins the preface of HTTP/2. */
    if (n == 3 && memcmp(line, "PRI", n) == 0)
        return false;
    return line[n + 1] == '/' || memmem(line, r->line.len, "://", 3) != NULL ||
           memmem(line, r->line.len, " HTTP/", 6) != NULL;
}

const char *http1_body_error(const struct http1_reader *r)
{
    if (r->part != HTTP1_CHUNK_SIZE || r->line_state != HTTP1_LINE_COMPLETE)
        return "malformed chunked encoding";
    for (size_t i = 0; i < r->line.len; i++)
        if (!isxdigit(r->line.data[i]))
            return "invalid byte in chunk length";
    return r->line.len > 0 ? "http chunk length too large"
                           : "empty hex number for chunk length";
}

void http1_put_fault(struct buf *out, const struct http1_fault *fault)
{
    buf_printf(out,
               "HTTP/1.1 %s\r\n"
               "Content-Type: text/plain; charset=utf-8\r\n"
               "Connection: close\r\n\r\n%s",
               fault->status, fault->text);
}
