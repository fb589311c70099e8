/* Tests the HTTP/2 windows and idle timeouts of streams that hold or await a reservation. */
#include "http_fixture.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>

#include <cmocka.h>

#define MESSAGE ((size_t)1 << 20)
/* Less than a socket takes at once. */
#define PART ((size_t)32 * 1024)
/* More than the budget admits at once: the next one waits. */
#define LONG BUDGET_DEFAULT_MAX

static struct http2_stream *last;
static unsigned open_n;

static void on_stream(struct http2_stream *stream)
{
    last = stream;
    open_n++;
}

static void on_stream_closed(struct http2_stream *stream, bool clean)
{
    (void)stream;
    (void)clean;
    open_n--;
}

static const struct http2_handler handler = {.on_request = on_stream,
                                             .on_data = http2_ignore_data,
                                             .on_end = http2_ignore_end,
                                             .on_closed = on_stream_closed};

static int setup_streams(void **state)
{
    struct http_fixture *f;
    int err = http_setup(state);

    f = *state;
    f->config.handler = &handler;
    http_dial(f);
    open_n = 0;
    return err;
}

/* A stream that goes on behind its message can't send more of what nobody reads
 * than before. */
static void test_window_after_a_message(void **state)
{
    static const uint8_t part[PART];
    struct http_fixture *f = *state;

    http_post(f, "/");
    http2_set_long_lived(last);
    http2_expect(last, MESSAGE);
    for (size_t sent = 0; sent < MESSAGE; sent += PART)
        http_post_part(f, bytes_of(part, PART));
    assert_int_equal(f->outgoing.len, 0);
    http2_expect(last, 0);
    http2_hold(last, true);
    for (size_t sent = 0; sent < 4 * PART; sent += PART)
        http_post_part(f, bytes_of(part, PART));
    /* One more frame is allowed when the connection becomes narrow. */
    assert_true(f->outgoing.len >= 4 * PART - HTTP2_STREAM_WINDOW - 16384);
}

/* A minute is for what a client does, not for what it waits for. */
static void test_idle_while_waiting(void **state)
{
    struct http_fixture *f = *state;

    http_post(f, "/");
    http2_expect(last, LONG);
    http_post(f, "/");
    http2_expect(last, LONG);
    http_wait(f, 61);
    assert_int_equal(open_n, 1);
    /* The second stream now has its reservation. */
    http_wait(f, 125);
    assert_int_equal(open_n, 0);
}

#define TEST(test)                                                             \
    {                                                                          \
#test, test, setup_streams, http_teardown, (void *)"2"                 \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_window_after_a_message),
        TEST(test_idle_while_waiting),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
