/* Exchanges, the same on both versions of HTTP: bodies, streams, handing over,
 * and what happens to them when a side stops. */
#include "http_fixture.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void test_plain(void **state)
{
    struct http_fixture *f = *state;

    http_ask(f, "GET", "/plain");
    http_expect_answer(f, 200, "hello");
    http_expect_heard(f, "first: head, request, closed");
    /* A body that nobody wants doesn't keep its request. */
    http_post(f, "/plain");
    http_post_part(f, bytes_of("abc", 3));
    http_expect_answer(f, 200, "hello");
    if (f->version == 1)
        http_post_end(f);
    http_expect_heard(f, "first: head, request, closed");
    http_ask(f, "GET", "/plain");
    http_expect_answer(f, 200, "hello");
}

static void test_body(void **state)
{
    struct http_fixture *f = *state;

    http_post(f, "/echo");
    http_expect_heard(f, "first: head");
    http_post_part(f, bytes_of("abc", 3));
    http_post_part(f, bytes_of("de", 2));
    http_expect_heard(f, "first: abc, de");
    http_post_end(f);
    http_expect_answer(f, 200, "abcde");
    http_expect_heard(f, "first: request, closed");
    /* None at all. */
    http_ask(f, "GET", "/echo");
    http_expect_answer(f, 200, "");
    http_expect_heard(f, "first: head, request, closed");
}

static void test_long_body(void **state)
{
    static const uint8_t part[ECHO_MAX] = {0};
    struct http_fixture *f = *state;

    http_post(f, "/echo");
    http_post_part(f, bytes_of(part, sizeof(part)));
    assert_false(f->whole);
    http_post_part(f, bytes_of("a", 1));
    http_expect_answer(f, 413, "http: request body too large\n");
    http_expect_heard(f, "first: head, closed");
}

/* What is announced is looked at before the client sends it. */
static void test_announced(void **state)
{
    struct http_fixture *f = *state;

    f->field = (struct http_field){"content-length", "40000"};
    http_post(f, "/echo");
    http_expect_answer(f, 413, "http: request body too large\n");
    http_expect_heard(f, "first: head, closed");
    f->field = (struct http_field){"expect", "100-continue"};
    http_post(f, "/plain");
    http_expect_answer(f, 200, "hello");
    assert_false(f->told_to_go_on);
    http_post(f, "/echo");
    assert_true(f->told_to_go_on);
    http_post_part(f, bytes_of("abc", 3));
    http_post_end(f);
    http_expect_answer(f, 200, "abc");
}

static void test_pause(void **state)
{
    struct http_fixture *f = *state;

    f->pauses = true;
    http_post(f, "/echo");
    http_post_part(f, bytes_of("abc", 3));
    http_post_part(f, bytes_of("de", 2));
    http_post_end(f);
    http_expect_heard(f, "first: head");
    http_resume_body(f->x);
    /* Never from inside. */
    assert_int_equal(f->heard.len, 0);
    http_pause_body(f->x);
    http_pump(f);
    assert_int_equal(f->heard.len, 0);
    http_resume_body(f->x);
    http_pump(f);
    http_expect_answer(f, 200, "abcde");
    f->heard.len = 0;
    /* Without a body there is still its end to wait for. */
    http_ask(f, "GET", "/echo");
    http_expect_heard(f, "first: head");
    http_resume_body(f->x);
    http_pump(f);
    http_expect_heard(f, "first: request, closed");
    http_expect_answer(f, 200, "");
}

/* A client that goes on sending fills its own window, or socket. */
static void test_pause_bounded(void **state)
{
    static const uint8_t part[10000] = {0};
    struct http_fixture *f = *state;

    f->pauses = true;
    http_post(f, "/stream");
    for (unsigned i = 0; i < 100; i++)
        http_post_part(f, bytes_of(part, sizeof(part)));
    http_expect_heard(f, "first: head");
    assert_int_equal(f->answer.len, 0);
    assert_true(f->outgoing.len > 0);
    http_resume_body(f->x);
    http_pump(f);
    assert_int_equal(f->answer.len, 100 * sizeof(part));
    http_post_end(f);
    assert_true(f->whole);
}

static void test_stream(void **state)
{
    struct http_fixture *f = *state;

    http_post(f, "/stream");
    assert_int_equal(f->status, 200);
    http_post_part(f, bytes_of("abc", 3));
    assert_int_equal(f->answer.len, 3);
    http_post_part(f, bytes_of("de", 2));
    assert_int_equal(f->answer.len, 5);
    assert_false(f->whole);
    http_post_end(f);
    http_expect_answer(f, 200, "abcde");
    http_expect_heard(f, "first: head, abc, de, request, closed");
}

/* As much waits as the handler was told, and no more is made meanwhile. */
static void test_slow_reader(void **state)
{
    struct http_fixture *f = *state;
    size_t sent;

    f->reads = false;
    http_ask(f, "GET", "/big");
    http_pump(f);
    sent = f->sent;
    assert_true(sent < BIG_BYTES / 2);
    http_pump(f);
    assert_int_equal(f->sent, sent);
    f->reads = true;
    http_pump(f);
    assert_true(f->whole);
    assert_true(f->answer.len >= BIG_BYTES);
    assert_true(f->most_queued < 2 * HTTP_LOW_BYTES);
    http_expect_heard(f, "first: head, request, closed");
}

/* Who goes on asking and reads nothing gets no more to be kept for it. */
static void test_unread(void **state)
{
    size_t len = (size_t)33 << 20;
    uint8_t *part = mem_zalloc(len);
    struct http_fixture *f = *state;

    f->reads = false;
    http_ask(f, "GET", "/wait-stream");
    http_send(f->x, bytes_of(part, len));
    free(part);
    f->heard.len = 0;
    http_ask(f, "GET", "/plain");
    http_expect_heard(f, "first: head, request, closed");
    f->reads = true;
    http_pump(f);
    assert_true(f->cut && !f->whole);
}

static void test_abort(void **state)
{
    struct http_fixture *f = *state;

    http_ask(f, "GET", "/wait-stream");
    http_expect_heard(f, "first: head, request");
    http_send(f->x, bytes_of("abc", 3));
    http_pump(f);
    http_abort(f->x);
    http_abort(f->x);
    /* What is still said is dropped, and whoever has much more to say waits. */
    assert_true(http_queued(f->x) >= HTTP_LOW_BYTES);
    http_send(f->x, bytes_of("de", 2));
    http_end(f->x);
    assert_int_equal(f->heard.len, 0);
    http_pump(f);
    http_expect_heard(f, "first: closed");
    assert_true(f->cut && !f->whole);
    assert_int_equal(f->answer.len, 3);
}

static void test_hand_over(void **state)
{
    struct http_fixture *f = *state;

    http_post(f, "/hand/echo");
    http_post_part(f, bytes_of("abc", 3));
    http_post_end(f);
    http_expect_answer(f, 200, "abc");
    http_expect_heard(f, "first: head, head, abc, request, closed");
    http_post(f, "/hand-late/echo");
    http_post_part(f, bytes_of("abc", 3));
    http_post_end(f);
    http_expect_answer(f, 200, "abc");
    http_expect_heard(f, "first: head, request, head, abc, request, closed");
    /* Only that one. */
    http_ask(f, "GET", "/plain");
    http_expect_answer(f, 200, "hello");
}

/* In each state the handler hears of it, once. */
static void test_hang_up(void **state)
{
    static const char *const paths[] = {"/wait", "/wait-body", "/wait-stream",
                                        "/stream", "/big"};
    struct http_fixture *f = *state;

    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        for (unsigned step = 0; step < 3; step++) {
            f->reads = false;
            http_post(f, paths[i]);
            if (step > 0)
                http_post_part(f, bytes_of("abc", 3));
            if (step > 1)
                http_post_end(f);
            f->reads = true;
            http_dial(f);
            /* Who takes no body answers first. */
            if (f->x != NULL) {
                assert_string_equal(paths[i], "/wait");
                http_respond(f->x, &(struct http_response){.status = 200});
                http_pump(f);
            }
            assert_null(f->x);
            f->heard.len = 0;
        }
}

static void test_fields(void **state)
{
    struct http_fixture *f = *state;

    http_ask(f, "GET", "/wait?a=%20b&c");
    http_add_field(f->x, "x-added", "1");
    assert_string_equal(http_path(f->x), "/wait");
    assert_string_equal(http_method(f->x), "GET");
    assert_string_equal(http_value(f->x, "nothing"), "");
    http_respond(f->x, &(struct http_response){.status = 204});
    http_pump(f);
    http_expect_answer(f, 204, "");
}

#define BOTH(test)                                                             \
    {#test "/1", test, http_setup, http_teardown, (void *)"1"},                \
    {                                                                          \
#test "/2", test, http_setup, http_teardown, (void *)"2"               \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        {"test_announced/2", test_announced, http_setup, http_teardown,
         (void *)"2"},
        {"test_unread/2", test_unread, http_setup, http_teardown, (void *)"2"},
        BOTH(test_plain),
        BOTH(test_body),
        BOTH(test_long_body),
        BOTH(test_pause),
        BOTH(test_pause_bounded),
        BOTH(test_stream),
        BOTH(test_slow_reader),
        BOTH(test_abort),
        BOTH(test_hand_over),
        BOTH(test_hang_up),
        BOTH(test_fields),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    http2_metrics_open();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
