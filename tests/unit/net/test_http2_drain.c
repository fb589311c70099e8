/* Clients of HTTP/2 at the end of their connection. What GOAWAY says isn't
 * processed they send again elsewhere, so it must not have been; what it leaves
 * them they get answered. */
#include "http_fixture.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* Its windows take all of a long answer, which its socket doesn't. */
static void fill_socket(struct http_fixture *f)
{
    f->reads = false;
    http_ask(f, "GET", "/big");
    for (int32_t id = 0; id <= f->stream; id += f->stream)
        assert_int_equal(nghttp2_session_set_local_window_size(
                             f->client.ng, NGHTTP2_FLAG_NONE, id, BIG_BYTES),
                         0);
    http2_client_send(&f->client);
    http_pump(f);
    http_expect_heard(f, "first: head, request");
    assert_true(f->sent < BIG_BYTES);
}

static void test_refused_while_goaway_waits(void **state)
{
    struct http_fixture *f = *state;

    fill_socket(f);
    shard_drain_connections(&f->shard);
    http_ask(f, "GET", "/plain");
    f->reads = true;
    http_pump(f);
    assert_true(f->cut);
    http_expect_heard(f, "");
}

/* All in one read. */
static void test_refused_behind_too_many_pings(void **state)
{
    struct http_fixture *f = *state;

    for (unsigned i = 0; i < 4; i++)
        assert_int_equal(
            nghttp2_submit_ping(f->client.ng, NGHTTP2_FLAG_NONE, NULL), 0);
    http_ask(f, "GET", "/plain");
    assert_true(f->cut);
    http_expect_heard(f, "");
}

static void test_answered_beside_a_late_request(void **state)
{
    struct http_fixture *f = *state;
    struct http_exchange *x;
    int32_t stream;

    http_ask(f, "GET", "/wait");
    x = f->x;
    stream = f->stream;
    f->reads = false;
    shard_drain_connections(&f->shard);
    http_pump(f);
    /* Its client hasn't heard of the GOAWAY yet. */
    http_post(f, "/echo");
    http_post_part(f, bytes_of("abc", 3));
    http_respond(x, &(struct http_response){.status = 204});
    f->reads = true;
    f->stream = stream;
    http_pump(f);
    http_expect_answer(f, 204, "");
}

#define TEST(test)                                                             \
    {                                                                          \
#test, test, http_setup, http_teardown, (void *)"2"                    \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_refused_while_goaway_waits),
        TEST(test_refused_behind_too_many_pings),
        TEST(test_answered_beside_a_late_request),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
