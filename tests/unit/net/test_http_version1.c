/* What only HTTP/1.1 has: requests on a connection one behind the other, their
 * bodies where nobody wants them, clients that wait to go on or send no more,
 * and another protocol behind. */
#include "http_fixture.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include <cmocka.h>

static int setup_raw(void **state)
{
    *state = (void *)"1";
    http_setup(state);
    ((struct http_fixture *)*state)->is_raw = true;
    return 0;
}

/* Without the date. */
static void expect_raw(struct http_fixture *f, const char *text)
{
    char *answer;
    char *date;

    buf_append(&f->answer, "", 1);
    answer = (char *)f->answer.data;
    while ((date = strstr(answer, "Date: ")) != NULL) {
        const char *next = strchr(date, '\n') + 1;

        memmove(date, next, strlen(next) + 1);
    }
    assert_string_equal(answer, text);
    f->answer.len = 0;
}

static void say_end(struct http_fixture *f)
{
    assert_int_equal(shutdown(f->fd, SHUT_WR), 0);
    http_pump(f);
}

#define POST(path, fields) "POST " path " HTTP/1.1\r\nHost: a\r\n" fields "\r\n"
#define GET(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"
#define HELLO "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello"
#define ABC "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc"
#define GO_ON "HTTP/1.1 100 Continue\r\n\r\n"
#define EXPECTS "Content-Length: 3\r\nExpect: 100-continue\r\n"

static void test_continue(void **state)
{
    struct http_fixture *f = *state;

    http_say(f, POST("/echo", EXPECTS));
    expect_raw(f, GO_ON);
    http_say(f, "abc");
    expect_raw(f, ABC);
    f->pauses = true;
    http_say(f, POST("/echo", EXPECTS));
    expect_raw(f, "");
    http_resume_body(f->x);
    http_pump(f);
    expect_raw(f, GO_ON);
    http_say(f, "abc");
    expect_raw(f, ABC);
    /* Nobody wants it: the client may send it or not. */
    http_say(f, POST("/plain", EXPECTS));
    expect_raw(f, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n"
                  "Connection: close\r\n\r\nhello");
    assert_true(f->cut);
    /* Too long before it comes. */
    http_dial(f);
    http_say(f,
             POST("/echo", "Content-Length: 1001\r\nExpect: 100-continue\r\n"));
    expect_raw(f, "HTTP/1.1 413 Request Entity Too Large\r\n"
                  "Content-Type: text/plain; charset=utf-8\r\n"
                  "Content-Length: 29\r\nConnection: close\r\n\r\n"
                  "http: request body too large\n");
}

static void test_pipeline(void **state)
{
    struct http_fixture *f = *state;

    http_say(f, GET("/plain") POST("/echo", "Content-Length: 3\r\n") "abc" POST(
                    "/plain", "Content-Length: 3\r\n") "abc" GET("/plain"));
    expect_raw(f, HELLO ABC HELLO HELLO);
    /* More than a turn takes, and the end behind them. */
    for (unsigned i = 0; i < 1000; i++)
        buf_append(&f->outgoing, GET("/plain"), strlen(GET("/plain")));
    http_pump(f);
    assert_int_equal(f->outgoing.len, 0);
    assert_int_equal(f->answer.len % 1000, 0);
    f->answer.len = 0;
    http_say(f, GET("/wait") GET("/plain"));
    say_end(f);
    expect_raw(f, "");
    http_respond(f->x, &(struct http_response){.status = 204});
    http_pump(f);
    expect_raw(f, "HTTP/1.1 204 No Content\r\n\r\n" HELLO);
    assert_true(f->cut);
}

static void test_pieces(void **state)
{
    static const char text[] = POST(
        "/echo", "Transfer-Encoding: chunked\r\n") "2;x=y\r\nab\r\n1\r\n"
                                                   "c\r\n0\r\na: b\r\n\r\n" GET(
                                                       "/plain");
    struct http_fixture *f = *state;

    for (size_t i = 0; text[i] != '\0'; i++)
        http_say(f, (const char[]){text[i], '\0'});
    expect_raw(f, ABC HELLO);
}

static void test_unwanted(void **state)
{
    struct http_fixture *f = *state;
    char *body = mem_zalloc(300001);

    memset(body, 'x', 300000);
    http_say(f, POST("/plain", "Content-Length: 200000\r\n"));
    expect_raw(f, HELLO);
    http_say(f, body + 100000);
    http_say(f, GET("/plain"));
    expect_raw(f, HELLO);
    http_say(f, POST("/plain", "Transfer-Encoding: chunked\r\n") "493e0\r\n");
    expect_raw(f, HELLO);
    http_say(f, body);
    assert_true(f->cut);
    /* It is known to be long: no more is read. */
    http_dial(f);
    http_say(f, POST("/plain", "Content-Length: 300000\r\n"));
    expect_raw(f, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n"
                  "Connection: close\r\n\r\nhello");
    assert_true(f->cut);
    /* An answer that takes its time isn't lost by what comes meanwhile. */
    http_dial(f);
    http_say(f, POST("/wait", "Transfer-Encoding: chunked\r\n") "493e0\r\n");
    http_say(f, body);
    http_respond(f->x, &(struct http_response){.status = 204});
    http_pump(f);
    expect_raw(f, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n");
    free(body);
}

#define CLOSING(n, body) "HTTP/1.1 200 OK\r\nContent-Length: " n "\r\n" body

static void test_half_close(void **state)
{
    struct http_fixture *f = *state;

    http_say(f, GET("/wait"));
    say_end(f);
    http_respond(f->x, &(struct http_response){.status = 204});
    http_pump(f);
    expect_raw(f, "HTTP/1.1 204 No Content\r\n\r\n");
    assert_true(f->cut);
    http_dial(f);
    http_say(f, POST("/late", "Content-Length: 3\r\n") "abc");
    say_end(f);
    expect_raw(f, CLOSING("16", "\r\ncontext canceled"));
    http_dial(f);
    http_say(f, POST("/late", "Content-Length: 3\r\n") "ab");
    say_end(f);
    expect_raw(f, CLOSING("14", "Connection: close\r\n\r\nunexpected EOF"));
    http_dial(f);
    http_say(f, POST("/late", "Transfer-Encoding: chunked\r\n") "1\r\naxx");
    expect_raw(f, CLOSING("26", "Connection: close\r\n\r\n"
                                "malformed chunked encoding"));
    f->heard.len = 0;
    http_dial(f);
    http_say(f, POST("/wait-body", "Content-Length: 3\r\n") "ab");
    say_end(f);
    http_expect_heard(f, "first: head, ab, unexpected EOF, closed");
    assert_true(f->cut);
}

/* What was sent before the end is read first, however late. */
static void test_paused_end(void **state)
{
    struct http_fixture *f = *state;
    char *body = mem_zalloc(100001);

    memset(body, 'x', 100000);
    f->pauses = true;
    http_say(f, POST("/stream", "Content-Length: 100000\r\n"));
    http_say(f, body);
    say_end(f);
    http_expect_heard(f, "first: head");
    http_resume_body(f->x);
    http_pump(f);
    http_expect_heard(f, "first: request, closed");
    assert_true(f->answer.len > 100000);
    assert_true(f->cut);
    free(body);
}

/* With its next request there already, which must not keep the one that waits. */
static void test_gone_for_good(void **state)
{
    struct http_fixture *f = *state;

    http_say(f, POST("/wait-body", "Content-Length: 3\r\n") "abc" GET("/wait"));
    say_end(f);
    http_expect_heard(f, "first: head, abc, request");
    http_hang_up(f);
    f->reads = false;
    http_pump(f);
    http_expect_heard(f, "first: closed");
}

/* Lines that others see end elsewhere. */
static void test_line_ends(void **state)
{
    static const char *const bad[] = {
        "1\r\naxx0\r\n\r\n",         "1\r\na\rx0\r\n\r\n",
        "1\r\nax\n0\r\n\r\n",        "1\rxa\r\n0\r\n\r\n",
        "1;a\nb\r\na\r\n0\r\n\r\n",  "1\r\na\r\n0\r\n\rx",
        "1\r\na\r\n0\r\nb: c\r\n\rx"};
    struct http_fixture *f = *state;

    http_say(f, "GET /plain HTTP/1.1\r\nHost: a\r\n\rx");
    assert_int_equal(memcmp(f->answer.data, "HTTP/1.1 400 ", 13), 0);
    assert_int_equal(f->heard.len, 0);
    for (unsigned i = 0; i < 2 * sizeof(bad) / sizeof(bad[0]); i++) {
        http_dial(f);
        http_say(f, POST("/late", "Transfer-Encoding: chunked\r\n"));
        if (i % 2 == 0)
            http_say(f, bad[i / 2]);
        for (const char *at = bad[i / 2]; i % 2 == 1 && *at != '\0'; at++)
            http_say(f, (const char[]){*at, '\0'});
        assert_true(f->cut);
        f->heard.len = 0;
        expect_raw(f, CLOSING("26", "Connection: close\r\n\r\n"
                                    "malformed chunked encoding"));
    }
}

static void test_head(void **state)
{
    struct http_fixture *f = *state;

    http_say(f, "HEAD /plain HTTP/1.1\r\nHost: a\r\n\r\n");
    expect_raw(f, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n");
    http_say(f, "HEAD /big HTTP/1.1\r\nHost: a\r\n\r\n");
    expect_raw(f, "HTTP/1.1 200 OK\r\n\r\n");
    http_say(f, GET("/plain"));
    expect_raw(f, HELLO);
}

static void test_old_version(void **state)
{
    struct http_fixture *f = *state;

    http_say(f, "GET /plain HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
    expect_raw(f, "HTTP/1.0 200 OK\r\nContent-Length: 5\r\n"
                  "Connection: keep-alive\r\n\r\nhello");
    http_say(f, "POST /stream HTTP/1.0\r\nConnection: keep-alive\r\n"
                "Content-Length: 3\r\n\r\nabc");
    expect_raw(f, "HTTP/1.0 200 OK\r\n\r\nabc");
    assert_true(f->cut);
}

/* What stands behind them may be a request to us and a body to others. */
static void test_disputed_end(void **state)
{
    struct http_fixture *f = *state;

    http_say(f, "CONNECT a:1 HTTP/1.1\r\nHost: a\r\n"
                "Content-Length: 32\r\n\r\n" GET("/plain"));
    http_respond(f->x, &(struct http_response){.status = 204});
    http_pump(f);
    expect_raw(f, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n");
    assert_true(f->cut);
    http_dial(f);
    http_say(f, "POST /echo HTTP/1.0\r\nConnection: keep-alive\r\n"
                "Transfer-Encoding: chunked\r\n\r\n"
                "3\r\nabc\r\n0\r\n\r\n" GET("/plain"));
    expect_raw(f, "HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\nabc");
    assert_true(f->cut);
}

/* ---- another protocol ------------------------------------------------ */

static struct {
    struct connection *connection;
    unsigned opened;
    unsigned closed;
    void *arg;
} parrot;

static void *open_parrot(struct connection *c, void *arg)
{
    parrot.connection = c;
    parrot.opened++;
    parrot.arg = arg;
    return &parrot;
}

static void parrot_input(void *state, const uint8_t *data, size_t len)
{
    (void)state;
    connection_put(parrot.connection, data, len);
    connection_want_output(parrot.connection);
}

static void parrot_closed(void *state)
{
    (void)state;
    parrot.closed++;
}

static const struct connection_protocol parrot_protocol = {
    .open = open_parrot, .input = parrot_input, .closed = parrot_closed};

#define UPGRADE                                                                \
    "GET /wait HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\n"                 \
    "Upgrade: parrot\r\n\r\n"

static void upgrade(struct http_fixture *f)
{
    assert_true(http_wants_upgrade(f->x));
    http_upgrade(f->x, &(struct http_response){.status = 101}, &parrot_protocol,
                 f);
    assert_int_equal(parrot.opened, 0);
}

static void test_upgrade(void **state)
{
    struct http_fixture *f = *state;

    memset(&parrot, 0, sizeof(parrot));
    http_say(f, GET("/wait"));
    assert_false(http_wants_upgrade(f->x));
    http_respond(f->x, &(struct http_response){.status = 204});
    http_pump(f);
    f->answer.len = f->heard.len = 0;
    /* Some time later, with what is said too early kept for it. */
    http_say(f, UPGRADE "hel");
    http_say(f, "lo");
    upgrade(f);
    http_pump(f);
    http_expect_heard(f, "first: head, request, closed");
    expect_raw(f, "HTTP/1.1 101 Switching Protocols\r\n\r\nhello");
    assert_true(parrot.arg == f);
    http_say(f, "again");
    expect_raw(f, "again");
    http_dial(f);
    assert_int_equal(parrot.closed, 1);
    /* The client has gone meanwhile. */
    parrot.opened = 0;
    http_say(f, UPGRADE);
    say_end(f);
    upgrade(f);
    http_pump(f);
    assert_int_equal(parrot.opened, 1);
    assert_int_equal(parrot.closed, 2);
}

#define TEST(test)                                                             \
    cmocka_unit_test_setup_teardown(test, setup_raw, http_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_continue), TEST(test_pipeline),     TEST(test_pieces),
        TEST(test_unwanted), TEST(test_half_close),   TEST(test_paused_end),
        TEST(test_head),     TEST(test_line_ends),    TEST(test_old_version),
        TEST(test_upgrade),  TEST(test_disputed_end), TEST(test_gone_for_good),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
