/* Bodies that are made while the client takes them: no more of one than windows
 * and the socket ask for, given back once, and an end where it can't be made.
 */
#include "http2_client.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "testing.h"

#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define HEAD "head"
/* What is made for a window of one byte. */
#define SLICE ((size_t)1024)
#define LONG ((size_t)8000000)
/* As many as an HTTP handler may add. */
#define TRAILERS 10
#define WAIT_MS TEST_WAIT_MS

/* ---- the server ------------------------------------------------------ */

struct counted {
    struct http2_source source;
    size_t fails_at; /* bytes left */
};

static atomic_size_t made;
static atomic_uint released;

static int read_slice(struct http2_source *source, size_t max, struct buf *out)
{
    struct counted *counted = (struct counted *)source;
    size_t len = source->left < max ? source->left : max;

    if (source->left <= counted->fails_at)
        return -1;
    memset(buf_reserve(out, len), 's', len);
    out->len += len;
    source->left -= len;
    atomic_fetch_add(&made, len);
    return 0;
}

static void release(struct http2_source *source)
{
    atomic_fetch_add(&released, 1);
    free(source);
}

/* ":path" says which: "/", and "/fails" for one that can't be made whole. */
static void on_request(struct http2_stream *stream)
{
    const struct http2_header status = {bytes_of(":status", 7),
                                        bytes_of("200", 3), true};
    struct http2_header trailers[TRAILERS];
    struct counted *counted = mem_alloc(sizeof(*counted));

    *counted = (struct counted){{read_slice, release, LONG}, 0};
    if (bytes_cmp(http2_path(stream), bytes_of("/fails", 6)) == 0)
        counted->fails_at = LONG / 2;
    http2_respond(stream, &status, 1);
    http2_put(stream, HEAD, strlen(HEAD));
    http2_put_source(stream, &counted->source);
    for (size_t i = 0; i < TRAILERS; i++)
        trailers[i] = (struct http2_header){bytes_of("t", 1), bytes_of("v", 1),
                                            i % 2 == 0};
    http2_finish(stream, trailers, TRAILERS);
}

static const struct http2_handler handler = {.on_request = on_request,
                                             .on_data = http2_ignore_data,
                                             .on_end = http2_ignore_end,
                                             .on_closed = http2_ignore_closed};
static struct http2_config config = {.handler = &handler,
                                     .max_concurrent_streams = UINT32_MAX};

/* ---- the client ------------------------------------------------------ */

struct client {
    struct http2_client http2;
    struct shards *shards;
    size_t body;
    unsigned trailers;
    unsigned closed;
    uint32_t code; /* of the stream closed last */
};

static int client_header(nghttp2_session *ng, const nghttp2_frame *frame,
                         const uint8_t *name, size_t name_len,
                         const uint8_t *value, size_t len, uint8_t flags,
                         void *arg)
{
    struct client *c = arg;

    (void)ng;
    (void)frame;
    (void)value;
    (void)len;
    (void)flags;
    if (name_len == 1 && *name == 't')
        c->trailers++;
    return 0;
}

static int client_data(nghttp2_session *ng, uint8_t flags, int32_t id,
                       const uint8_t *data, size_t len, void *arg)
{
    struct client *c = arg;

    (void)ng;
    (void)flags;
    (void)id;
    for (size_t i = 0; i < len; i++, c->body++)
        assert_int_equal(data[i], c->body < strlen(HEAD) ? HEAD[c->body] : 's');
    return 0;
}

static int client_closed(nghttp2_session *ng, int32_t id, uint32_t code,
                         void *arg)
{
    struct client *c = arg;

    (void)ng;
    (void)id;
    c->closed++;
    c->code = code;
    return 0;
}

/* False: nothing has come for so long. */
static bool client_receive(struct client *c, int timeout_ms)
{
    struct pollfd fd = {.fd = c->http2.fd, .events = POLLIN};

    if (poll(&fd, 1, timeout_ms) == 0)
        return false;
    assert_true(http2_client_receive(&c->http2) > 0);
    return true;
}

/* With such a window of its streams. */
static void client_open(struct client *c, uint32_t window)
{
    const struct shards_config one = {.n = 1, .name = "test"};
    const struct http2_client_hooks hooks = {client_header, client_data,
                                             client_closed};
    const nghttp2_settings_entry entry = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                          window};
    int fd;

    *c = (struct client){.shards = shards_open(&one)};
    atomic_store(&made, 0);
    atomic_store(&released, 0);
    shards_start(c->shards);
    fd = http2_client_open(&c->http2, &hooks, c, &entry, 1);
    CHECK(nghttp2_session_set_local_window_size(c->http2.ng, NGHTTP2_FLAG_NONE,
                                                0, INT32_MAX) == 0);
    shards_take(c->shards, fd, &http2_protocol, &config);
}

static void client_ask(struct client *c, const char *path)
{
    http2_client_ask(&c->http2, path);
    http2_client_send(&c->http2);
}

static void client_close(struct client *c)
{
    http2_client_close(&c->http2);
    shards_close(c->shards);
}

/* ---- tests ----------------------------------------------------------- */

static void test_to_the_end(void **state)
{
    const uint32_t windows[] = {SLICE - 1, 10000, 65535, INT32_MAX};

    (void)state;
    for (size_t i = 0; i < sizeof(windows) / sizeof(windows[0]); i++) {
        struct client c;

        client_open(&c, windows[i]);
        client_ask(&c, "/");
        while (c.closed == 0)
            assert_true(client_receive(&c, WAIT_MS));
        assert_int_equal(c.code, NGHTTP2_NO_ERROR);
        assert_int_equal(c.body, strlen(HEAD) + LONG);
        assert_int_equal(c.trailers, TRAILERS);
        assert_int_equal(atomic_load(&released), 1);
        client_close(&c);
    }
}

/* Windows that are open mean nothing while the socket takes nothing. */
static void test_unread(void **state)
{
    struct client c;
    size_t before;

    (void)state;
    client_open(&c, INT32_MAX);
    client_ask(&c, "/");
    test_wait_until(atomic_load(&made) > 0);
    do {
        before = atomic_load(&made);
        usleep(100000);
    } while (atomic_load(&made) > before);
    /* The socket's buffers, and what the connection may have waiting. */
    assert_true(before < LONG / 4);
    assert_int_equal(atomic_load(&released), 0);
    client_close(&c);
    assert_int_equal(atomic_load(&released), 1);
}

/* A slice at most is made for a window of less. */
static void test_small_window(void **state)
{
    struct client c;

    (void)state;
    client_open(&c, strlen(HEAD) + 1);
    client_ask(&c, "/");
    while (c.body < strlen(HEAD) + 1)
        assert_true(client_receive(&c, WAIT_MS));
    assert_in_range(atomic_load(&made), 1, SLICE);
    CHECK(nghttp2_submit_rst_stream(c.http2.ng, NGHTTP2_FLAG_NONE, 1,
                                    NGHTTP2_CANCEL) == 0);
    http2_client_send(&c.http2);
    for (int i = 0; i < WAIT_MS && atomic_load(&released) == 0; i++)
        usleep(1000);
    assert_int_equal(atomic_load(&released), 1);
    assert_in_range(atomic_load(&made), 1, SLICE);
    client_close(&c);
}

/* The stream's end is an error then, and the connection goes on. */
static void test_failure(void **state)
{
    struct client c;

    (void)state;
    client_open(&c, INT32_MAX);
    client_ask(&c, "/fails");
    while (c.closed == 0)
        assert_true(client_receive(&c, WAIT_MS));
    assert_int_equal(c.code, NGHTTP2_INTERNAL_ERROR);
    assert_int_equal(c.trailers, 0);
    assert_int_equal(atomic_load(&released), 1);
    c.body = 0;
    client_ask(&c, "/");
    while (c.closed == 1)
        assert_true(client_receive(&c, WAIT_MS));
    assert_int_equal(c.code, NGHTTP2_NO_ERROR);
    assert_int_equal(c.body, strlen(HEAD) + LONG);
    client_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_to_the_end),
        cmocka_unit_test(test_unread),
        cmocka_unit_test(test_small_window),
        cmocka_unit_test(test_failure),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
