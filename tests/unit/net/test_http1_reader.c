/* Checks what the HTTP/1.1 reader makes of unusual messages, for every split of
 * the input between two reads. The results are the same with both parsers. */
#include "chorad/http1.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

struct trace {
    struct http1_reader reader;
    struct buf events;
    bool pauses;
};

static int trace_head(void *arg)
{
    struct trace *t = arg;
    const struct http1_reader *r = &t->reader;

    if (r->type == HTTP1_REQUEST)
        buf_printf(&t->events, "%s %s", http1_method(r), http1_target(r));
    else
        buf_printf(&t->events, "%u", r->status);
    if (http1_count(r, "x") > 0)
        buf_printf(&t->events, " x=%s", http1_value(r, "x"));
    buf_printf(&t->events, "%s%s [", r->upgrade ? " upgrade" : "",
               r->keep_alive ? "" : " close");
    if (t->pauses)
        http1_pause(&t->reader);
    return 0;
}

static int trace_body(void *arg, struct bytes part)
{
    struct trace *t = arg;

    buf_append(&t->events, part.data, part.len);
    if (t->pauses)
        http1_pause(&t->reader);
    return 0;
}

static int trace_whole(void *arg)
{
    buf_printf(&((struct trace *)arg)->events, "]");
    return 0;
}

/* Returns the events as text, which the caller frees. The first read has
 * `first` bytes, and each later one has `step`. A fault appears as "!STATUS". */
static char *trace_input(enum http1_type type, const char *input, size_t first,
                         size_t step)
{
    static const struct http1_events events = {trace_head, trace_body,
                                               trace_whole};
    struct trace t = {.pauses = first % 2 == 1};
    size_t len = strlen(input), at = 0, used;
    int err = 0;

    http1_reader_init(&t.reader, type, &events, &t);
    while (err == 0 && at < len) {
        size_t n = at < first ? first - at : step;

        err = http1_read(&t.reader,
                         bytes_of(input + at, n < len - at ? n : len - at),
                         &used);
        at += used;
        if (t.reader.whole)
            http1_next(&t.reader);
    }
    if (err < 0)
        buf_printf(&t.events, "!%.3s", t.reader.fault->status);
    else
        http1_read_end(&t.reader);
    http1_reader_close(&t.reader);
    buf_append(&t.events, "", 1);
    return (char *)t.events.data;
}

static void expect_split(enum http1_type type, const char *input, size_t first,
                         size_t step, const char *want)
{
    char *got = trace_input(type, input, first, step);

    if (strcmp(got, want) != 0)
        fail_msg("input, split at %zu: %.300s\nwanted: %s\ngot: %s", first,
                 input, want, got);
    free(got);
}

static void expect_events(enum http1_type type, const char *input,
                          const char *want)
{
    expect_split(type, input, 0, 1, want);
    for (size_t first = 0; first < strlen(input); first++)
        expect_split(type, input, first, SIZE_MAX, want);
}

#define GET(fields) "GET / HTTP/1.1\r\nHost: a\r\n" fields "\r\n"
#define POST(fields) "POST / HTTP/1.1\r\nHost: a\r\n" fields "\r\n"
#define CHUNKED POST("Transfer-Encoding: chunked\r\n")
#define LINE(line) line "\r\nHost: a\r\n\r\n"
#define OK(fields) "HTTP/1.1 200 OK\r\n" fields "\r\n"

struct example {
    const char *input;
    const char *events;
};

/* etcd accepts all of these, and llhttp alone would reject many. */
static const struct example accepted[] = {
    {"GET / HTTP/1.1\nHost: a\nX: b\n\n" GET(""), "GET / x=b []GET / []"},
    {"GET / HTTP/1.0\r\n\r\n", "GET / close []"},
    {"GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n", "GET / []"},
    {LINE("GET / HTTP/1.2"), "GET / []"},
    {LINE("GET /\xc3\xa9?\xc3\xa9 HTTP/1.1"), "GET /\xc3\xa9?\xc3\xa9 []"},
    {LINE("GET http://b:1/c?d HTTP/1.1"), "GET /c?d []"},
    {LINE("OPTIONS * HTTP/1.1"), "OPTIONS * []"},
    {GET("X:\r\n"), "GET / x= []"},
    {GET("X: \t\xff b\t \r\n"), "GET / x=\xff b []"},
    {GET("X: a\r\n b\n c\r\n \r\n"), "GET / x=a b c []"},
    {GET("X: a\r\n Content-Length: 3\r\n"), "GET / x=a Content-Length: 3 []"},
    {GET("Connection: close\t\r\n"), "GET / close []"},
    {GET("Connection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n") GET(""),
     "GET / upgrade []GET / []"},
    {POST("Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: "
          "1\r\n") "a" GET(""),
     "POST / upgrade [a]GET / []"},
    {POST("Content-Length:\r\n\t003\t\r\n") "a\rb\r\n" GET(""),
     "POST / [a\rb]GET / []"},
    {POST("Content-Length: 0\r\n") GET(""), "POST / []GET / []"},
    {POST("Transfer-Encoding: Chunked\t\r\n") "1\r\n\r\r\n0\r\n\r\n",
     "POST / [\r]"},
    {CHUNKED "1 \t\r\na\r\n01; b = \"c\r\nb\r\n0;\r\n\r\n", "POST / [ab]"},
    {CHUNKED "0\r\nX: a\r\n b\r\nConnection: close\r\n\r\n" GET(""),
     "POST / []GET / []"},
    {CHUNKED
     "0\r\nContent-Length: 1\r\nTransfer-Encoding: x\r\nX : a\r\n\r\n" GET(""),
     "POST / []GET / []"},
};

static const struct example rejected[] = {
    {GET("X: \rxContent-Length: 1\r\n") "a", "!400"},
    {GET("X: a\x7f\r\n"), "!400"},
    {GET("X : a\r\n"), "!400"},
    {GET("X\r\n : a\r\n"), "!400"},
    {GET("X\t: a\r\n"), "!400"},
    {"GET / HTTP/1.1\r\n Host: a\r\n\r\n", "!400"},
    {"GET / HTTP/1.0\r\n \r\n\r\n", "!400"},
    {LINE("GET /"), "!400"},
    {LINE("GET / RTSP/1.0"), "!400"},
    {LINE("GET /a\tb HTTP/1.1"), "!400"},
    {LINE("GET / HTTP/3.0"), "!505"},
    {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "!400"},
    {"\x16\x03\x01", "!400"},
    {POST("Content-Length: 1\r\n 1\r\n"), "!400"},
    {POST("Content-Length:\r\n"), "!400"},
    {POST("Content-Length: 9223372036854775808\r\n"), "!400"},
    {POST("Content-Length: 18446744073709551615\r\n"), "!400"},
    {POST("Content-Length: 1\r\nTransfer-Encoding: chunked\r\n"), "!400"},
    {POST("Transfer-Encoding: chunked\r\nContent-Length: 1\r\n"), "!400"},
    {POST("Transfer-Encoding: chunked\r\n x\r\n"), "!501"},
    {CHUNKED "1\na\r\n0\r\n\r\n", "POST / [!400"},
    {CHUNKED "1\r\na\n0\r\n\r\n", "POST / [a!400"},
    {CHUNKED "1\r\nab", "POST / [a!400"},
    {CHUNKED "\r\n", "POST / [!400"},
    {CHUNKED " 1\r\n", "POST / [!400"},
    {CHUNKED "1\xe9\r\n", "POST / [!400"},
    {CHUNKED "1 a\r\n", "POST / [!400"},
    {CHUNKED "0\r\nX\r\n\r\n", "POST / [!400"},
    {CHUNKED "0\r\n: a\r\n\r\n", "POST / [!400"},
    {CHUNKED "0\r\nGET /a:b HTTP/1.1\r\n\r\n", "POST / [!400"},
    {CHUNKED "ffffffffffffffff\r\n", "POST / [!400"},
};

static const struct example responses[] = {
    {"HTTP/1.1 100 Continue\r\nX: a\r\n\r\n" OK("Content-Length: 1\r\n") "a",
     "200 [a]"},
    {"HTTP/1.1 204\n\n" OK("") "a\rb", "204 []200 close [a\rb]"},
    {OK("Content-Length: 2\r\n") "a", "200 [a"},
    {OK("Transfer-Encoding: chunked\r\n") "2\r\na", "200 [a"},
};

#define EXPECT_ALL(type, examples)                                             \
    for (size_t i = 0; i < sizeof(examples) / sizeof((examples)[0]); i++)      \
    expect_events(type, (examples)[i].input, (examples)[i].events)

static void test_examples(void **state)
{
    (void)state;
    EXPECT_ALL(HTTP1_REQUEST, accepted);
    EXPECT_ALL(HTTP1_REQUEST, rejected);
    EXPECT_ALL(HTTP1_RESPONSE, responses);
}

/* Inserts a CR, alone and with a letter, before each byte of the message. The
 * message must then never be complete. Its only data is the "~". */
static void expect_no_bare_cr(enum http1_type type, const char *message)
{
    char *got = trace_input(type, message, 0, SIZE_MAX);

    assert_non_null(strstr(got, "[~]"));
    free(got);
    for (size_t i = 0; i < 2 * strlen(message); i++) {
        char *input = mem_printf("%.*s\r%s%s", (int)(i / 2), message,
                                 i % 2 == 0 ? "" : "x", message + i / 2);

        got = trace_input(type, input, 0, SIZE_MAX);
        if (strstr(got, "!400") == NULL || strchr(got, ']') != NULL)
            fail_msg("input: %s\ngot: %s", input, got);
        expect_events(type, input, got);
        free(got);
        free(input);
    }
}

static void test_bare_cr(void **state)
{
#define FIELDS "X: a\r\n b\r\nY: \r\nTransfer-Encoding: chunked\r\n"
#define BODY "1;a=\"b\"\r\n~\r\n0\r\nZ: c\r\nW:\r\n\r\n"
    (void)state;
    expect_no_bare_cr(HTTP1_REQUEST, "\r\n" POST(FIELDS) BODY);
    expect_no_bare_cr(HTTP1_RESPONSE, OK(FIELDS) BODY);
}

static void expect_repeated(const char *start, const char *repeated, size_t n,
                            const char *end, const char *want)
{
    struct buf input = {0};

    buf_printf(&input, "%s", start);
    for (size_t i = 0; i < n; i++)
        buf_append(&input, repeated, strlen(repeated));
    buf_append(&input, end, strlen(end) + 1);
    expect_split(HTTP1_REQUEST, (char *)input.data, 0, 1, want);
    expect_split(HTTP1_REQUEST, (char *)input.data, 0, SIZE_MAX, want);
    buf_close(&input);
}

/* llhttp has no limits of its own. */
static void test_limits(void **state)
{
    static const char head[] = "GET / HTTP/1.1\r\nHost: a\r\nY:";
    size_t room = HTTP1_HEAD_MAX - strlen(head) - 4;

    (void)state;
    expect_repeated(head, "a", room, "\r\n\r\n", "GET / []");
    expect_repeated(head, "a", room + 1, "\r\n\r\n", "!431");
    expect_repeated(head, " ", HTTP1_HEAD_MAX, "", "!431");
    expect_repeated(head, "\r\nY:", HTTP1_FIELDS_MAX - 2, "\n\n", "GET / []");
    expect_repeated(head, "\r\nY:", HTTP1_FIELDS_MAX - 1, "\n\n", "!431");
    expect_repeated("", "\r\n", HTTP1_HEAD_MAX, "", "!431");
}

static void test_chunk_framing_limits(void **state)
{
    (void)state;
    expect_repeated(CHUNKED "0;", "a;", 30000, "\r\n\r\n", "POST / []");
    expect_repeated(CHUNKED "0\r\nY:", "a", 4000, "\r\n\r\n", "POST / []");
    expect_repeated(CHUNKED, "0", 4097, "", "POST / [!400");
    expect_repeated(CHUNKED "1;", "a", HTTP1_CHUNK_LINE_MAX, "",
                    "POST / [!400");
    expect_repeated(CHUNKED "0\r\nY:", "a", 4096, "", "POST / [!400");
    expect_repeated(CHUNKED "0\r\n", "Y:\r\n", 1025, "", "POST / [!400");
}

/* The reader's buffers are outside the memory budget. */
static void test_extensions_are_not_stored(void **state)
{
    static const struct http1_events events = {trace_head, trace_body,
                                               trace_whole};
    char *input = mem_printf(CHUNKED "1;%60000s", "");
    struct trace t = {0};
    size_t used;

    (void)state;
    http1_reader_init(&t.reader, HTTP1_REQUEST, &events, &t);
    assert_int_equal(http1_read(&t.reader, bytes_of_string(input), &used), 0);
    assert_int_equal(used, strlen(input));
    assert_true(t.reader.line.cap <= 1024);
    http1_reader_close(&t.reader);
    buf_close(&t.events);
    free(input);
}

/* The limit applies to each chunk, because a stream has no end. */
static void test_many_chunks(void **state)
{
    char *want = mem_printf("POST / [%*s]", (int)HTTP1_HEAD_MAX, "");

    (void)state;
    expect_repeated(CHUNKED, "1\r\n \r\n", HTTP1_HEAD_MAX, "0\r\n\r\n", want);
    free(want);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_examples),
        cmocka_unit_test(test_bare_cr),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_chunk_framing_limits),
        cmocka_unit_test(test_extensions_are_not_stored),
        cmocka_unit_test(test_many_chunks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
