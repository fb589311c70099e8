/* Clients of HTTP/1.1 that are too slow, and those that aren't. */
#include "http_fixture.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/socket.h>

#include <cmocka.h>

#define POST(path)                                                             \
    "POST " path " HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\n"

static void test_idle(void **state)
{
    struct http_fixture *f = *state;

    http_ask(f, "GET", "/plain");
    http_expect_answer(f, 200, "hello");
    http_wait(f, 119);
    assert_false(f->cut);
    http_say(f, "GET /pl");
    http_wait(f, 29);
    assert_false(f->cut);
    http_wait(f, 31);
    assert_true(f->cut);
    http_dial(f);
    http_wait(f, 121);
    assert_true(f->cut);
}

static void test_slow_body(void **state)
{
    static const uint8_t part[16384];
    struct http_fixture *f = *state;

    http_say(f, POST("/echo") "abc");
    http_wait(f, 59);
    http_say(f, "d");
    assert_false(f->cut);
    http_wait(f, 61);
    assert_true(f->cut);
    http_expect_heard(f, "first: head, abc, d, closed");
    /* Not while it is we who take our time, nor with a stream. */
    http_dial(f);
    f->pauses = true;
    http_say(f, POST("/echo") "abc");
    http_wait(f, 1000);
    assert_false(f->cut);
    http_resume_body(f->x);
    http_pump(f);
    http_wait(f, 61);
    assert_true(f->cut);
    http_dial(f);
    f->pauses = false;
    http_post(f, "/stream");
    http_wait(f, 1000);
    assert_false(f->cut);
    /* The rest of one that nobody wants isn't waited for any longer. */
    http_dial(f);
    http_post(f, "/plain");
    for (unsigned i = 0; i < 10; i++)
        http_post_part(f, bytes_of(part, sizeof(part)));
    http_wait(f, 59);
    assert_false(f->cut);
    http_wait(f, 75);
    assert_true(f->cut);
    http_dial(f);
    http_say(f, POST("/wait") "abc");
    http_wait(f, 1000);
    http_respond(f->x, &(struct http_response){.status = 204});
    http_pump(f);
    http_expect_answer(f, 204, "");
    http_wait(f, 61);
    assert_true(f->cut);
}

static void test_slow_reader(void **state)
{
    struct http_fixture *f = *state;

    f->reads = false;
    http_ask(f, "GET", "/big");
    http_wait(f, 59);
    assert_non_null(f->x);
    http_wait(f, 1000);
    assert_null(f->x);
    f->reads = true;
    http_dial(f);
    /* A megabyte is worth a minute. */
    f->sent = 0;
    f->reads = false;
    http_ask(f, "GET", "/big");
    for (size_t taken = 0; taken < 1 << 20;) {
        uint8_t part[16384];
        ssize_t n = recv(f->fd, part, sizeof(part), 0);

        taken += n > 0 ? (size_t)n : 0;
        http_pump(f);
    }
    http_wait(f, 61);
    assert_non_null(f->x);
    http_wait(f, 200);
    assert_null(f->x);
    f->reads = true;
    http_dial(f);
    f->sent = 0;
    f->reads = false;
    http_ask(f, "GET", "/big");
    f->reads = true;
    http_pump(f);
    assert_true(f->whole);
    http_wait(f, 61);
    assert_false(f->cut);
}

/* Linux reports this socket as writable only after over two minutes of reading. */
static void test_steady_reader_of_a_large_buffer(void **state)
{
    struct http_fixture *f = *state;
    const struct connection *c =
        container_of(list_first(&f->shard.all), struct connection, link);
    const int buffer_bytes = 3 << 19;

    if (setsockopt(c->fd, SOL_SOCKET, SO_SNDBUFFORCE, &buffer_bytes,
                   sizeof(buffer_bytes)) != 0)
        skip();
    f->reads = false;
    http_ask(f, "GET", "/big");
    for (unsigned second = 1; second <= 125; second++) {
        uint8_t part[17 << 10];

        assert_int_equal(recv(f->fd, part, sizeof(part), 0), sizeof(part));
        http_wait(f, second);
        assert_non_null(f->x);
    }
    http_wait(f, 1000);
    http_wait(f, 2000);
    assert_null(f->x);
}

#define TEST(test)                                                             \
    {                                                                          \
#test, test, http_setup, http_teardown, (void *)"1"                    \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_idle),
        TEST(test_slow_body),
        TEST(test_slow_reader),
        TEST(test_steady_reader_of_a_large_buffer),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
