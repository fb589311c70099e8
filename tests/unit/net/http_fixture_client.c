/* Its client, of either version. */
#include "http_fixture.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

/* ---- the connection -------------------------------------------------- */

static int take_status1(void *arg)
{
    struct http_fixture *f = arg;

    f->status = f->reader.status;
    return 0;
}

static int take_part1(void *arg, struct bytes part)
{
    struct http_fixture *f = arg;

    buf_append(&f->answer, part.data, part.len);
    return 0;
}

static int take_end1(void *arg)
{
    struct http_fixture *f = arg;

    f->whole = true;
    return 0;
}

static const struct http1_events events = {take_status1, take_part1, take_end1};

static int take_field2(nghttp2_session *ng, const nghttp2_frame *frame,
                       const uint8_t *name, size_t name_len,
                       const uint8_t *value, size_t value_len, uint8_t flags,
                       void *arg)
{
    struct http_fixture *f = arg;

    (void)ng;
    (void)frame;
    (void)value_len;
    (void)flags;
    if (name_len == 7 && memcmp(name, ":status", 7) == 0)
        f->status = (unsigned)atoi((const char *)value);
    f->told_to_go_on = f->told_to_go_on || f->status == 100;
    return 0;
}

static int take_part2(nghttp2_session *ng, uint8_t flags, int32_t id,
                      const uint8_t *data, size_t len, void *arg)
{
    struct http_fixture *f = arg;

    (void)ng;
    (void)flags;
    (void)id;
    buf_append(&f->answer, data, len);
    return 0;
}

static int take_end2(nghttp2_session *ng, int32_t id, uint32_t code, void *arg)
{
    struct http_fixture *f = arg;

    (void)ng;
    if (id != f->stream)
        return 0;
    f->whole = code == NGHTTP2_NO_ERROR;
    f->cut = !f->whole;
    return 0;
}

static const struct http2_client_hooks hooks = {take_field2, take_part2,
                                                take_end2};

static void dial1(struct http_fixture *f)
{
    int fds[2];

    assert_int_equal(
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds),
        0);
    f->fd = fds[0];
    http1_reader_init(&f->reader, HTTP1_RESPONSE, &events, f);
    connection_open(&f->shard, fds[1], CONNECTION_CLIENT, &http1_protocol,
                    f->config.arg);
}

static void dial2(struct http_fixture *f)
{
    int fd = http2_client_open(&f->client, &hooks, f, NULL, 0);

    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    f->fd = f->client.fd;
    connection_open(&f->shard, fd, CONNECTION_CLIENT, &http2_protocol,
                    &f->config);
    http2_client_send(&f->client);
}

void http_hang_up(struct http_fixture *f)
{
    if (f->version == 2) {
        http2_client_close(&f->client);
    } else {
        (void)close(f->fd);
        http1_reader_close(&f->reader);
    }
    f->fd = -1;
}

void http_dial(struct http_fixture *f)
{
    if (f->fd >= 0)
        http_hang_up(f);
    f->cut = f->whole = false;
    f->answer.len = f->outgoing.len = 0;
    if (f->version == 2)
        dial2(f);
    else
        dial1(f);
    http_pump(f);
}

/* False: nothing has come. */
static bool receive1(struct http_fixture *f)
{
    uint8_t data[16384];
    ssize_t n = recv(f->fd, data, sizeof(data), 0);
    size_t at = 0;

    if (n == 0 || (n < 0 && errno != EAGAIN)) {
        http1_read_end(&f->reader);
        f->cut = true;
    }
    if (f->is_raw && n > 0) {
        buf_append(&f->answer, data, (size_t)n);
        return true;
    }
    while (n > 0 && at < (size_t)n) {
        size_t used;

        assert_false(f->whole);
        assert_int_equal(
            http1_read(&f->reader, bytes_of(data + at, (size_t)n - at), &used),
            0);
        at += used;
    }
    return n > 0;
}

/* What the socket doesn't take now goes with the next turns. */
static void send1(struct http_fixture *f)
{
    ssize_t n = send(f->fd, f->outgoing.data, f->outgoing.len, MSG_NOSIGNAL);

    if (n <= 0)
        return;
    f->outgoing.len -= (size_t)n;
    memmove(f->outgoing.data, f->outgoing.data + n, f->outgoing.len);
}

static bool receive2(struct http_fixture *f)
{
    ssize_t n = http2_client_receive(&f->client);

    assert_int_not_equal(n, -EPROTO);
    f->cut = f->cut || n == 0;
    return n > 0;
}

void http_pump(struct http_fixture *f)
{
    /* The server may read 300 KB without a word, 16 KB a turn. */
    for (unsigned idle = 0; idle < 24; idle++) {
        if (f->version == 1 && f->outgoing.len > 0)
            send1(f);
        uv_run(&f->shard.loop, UV_RUN_NOWAIT);
        if (f->reads && !f->cut &&
            (f->version == 2 ? receive2(f) : receive1(f)))
            idle = 0;
    }
}

void http_wait(struct http_fixture *f, unsigned seconds)
{
    struct shard *shard = &f->shard;
    struct heap_node *min;

    shard->now_ns = clock_mono_ns() + seconds * NS_PER_S;
    while ((min = heap_min(&shard->timers)) != NULL &&
           min->key <= shard->now_ns) {
        struct shard_timer *timer = container_of(min, struct shard_timer, node);

        heap_remove(&shard->timers, min);
        timer->run(timer);
    }
    http_pump(f);
}

void http_say(struct http_fixture *f, const char *text)
{
    buf_append(&f->outgoing, text, strlen(text));
    http_pump(f);
}

/* ---- requests -------------------------------------------------------- */

static nghttp2_nv pair(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value,
                        strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE};
}

static ssize_t give_part2(nghttp2_session *ng, int32_t id, uint8_t *to,
                          size_t len, uint32_t *flags,
                          nghttp2_data_source *source, void *arg)
{
    struct http_fixture *f = arg;

    (void)ng;
    (void)id;
    (void)source;
    if (f->outgoing.len == 0 && !f->outgoing_ends)
        return NGHTTP2_ERR_DEFERRED;
    if (len > f->outgoing.len)
        len = f->outgoing.len;
    memcpy(to, f->outgoing.data, len);
    f->outgoing.len -= len;
    memmove(f->outgoing.data, f->outgoing.data + len, f->outgoing.len);
    if (f->outgoing_ends && f->outgoing.len == 0)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)len;
}

static void ask2(struct http_fixture *f, const char *method, const char *path,
                 const nghttp2_data_provider *provider)
{
    nghttp2_nv request[] = {pair(":method", method), pair(":scheme", "http"),
                            pair(":path", path), pair("", "")};
    size_t n = 3;

    if (f->field.name != NULL)
        request[n++] = pair(f->field.name, f->field.value);
    f->outgoing_ends = false;
    f->whole = f->cut = false;
    f->stream =
        nghttp2_submit_request(f->client.ng, NULL, request, n, provider, NULL);
    assert_true(f->stream > 0);
    http2_client_send(&f->client);
    http_pump(f);
}

static void ask1(struct http_fixture *f, const char *method, const char *path,
                 const char *fields)
{
    char *text =
        mem_printf("%s %s HTTP/1.1\r\nHost: a\r\n%s\r\n", method, path, fields);

    http_say(f, text);
    free(text);
}

void http_ask(struct http_fixture *f, const char *method, const char *path)
{
    if (f->version == 2)
        ask2(f, method, path, NULL);
    else
        ask1(f, method, path, "");
}

void http_post(struct http_fixture *f, const char *path)
{
    static const nghttp2_data_provider provider = {.read_callback = give_part2};

    if (f->version == 2)
        ask2(f, "POST", path, &provider);
    else
        ask1(f, "POST", path, "Transfer-Encoding: chunked\r\n");
}

static void go_on2(struct http_fixture *f)
{
    (void)nghttp2_session_resume_data(f->client.ng, f->stream);
    http2_client_send(&f->client);
    http_pump(f);
}

void http_post_part(struct http_fixture *f, struct bytes part)
{
    if (f->version == 2) {
        buf_append(&f->outgoing, part.data, part.len);
        go_on2(f);
        return;
    }
    buf_printf(&f->outgoing, "%zx\r\n", part.len);
    buf_append(&f->outgoing, part.data, part.len);
    buf_append(&f->outgoing, "\r\n", 2);
    http_pump(f);
}

void http_post_end(struct http_fixture *f)
{
    if (f->version == 2) {
        f->outgoing_ends = true;
        go_on2(f);
    } else {
        http_say(f, "0\r\n\r\n");
    }
}

/* ---- what is expected ------------------------------------------------ */

void http_expect_answer(struct http_fixture *f, unsigned status,
                        const char *body)
{
    assert_true(f->whole);
    buf_append(&f->answer, "", 1);
    assert_string_equal((char *)f->answer.data, body);
    assert_int_equal(f->status, status);
    f->answer.len = 0;
    f->whole = false;
    if (f->version == 1)
        http1_next(&f->reader);
}

void http_expect_heard(struct http_fixture *f, const char *text)
{
    buf_append(&f->heard, "", 1);
    assert_string_equal((char *)f->heard.data, text);
    f->heard.len = 0;
}
