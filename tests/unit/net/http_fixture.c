/* A server of HTTP, for the tests of exchanges: handlers that do what the path
 * says. */
#include "http_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* ---- the server ------------------------------------------------------ */

struct role {
    struct http_fixture *f;
    const char *name;
    struct http_service service;
};

static struct http_fixture fixture;
static struct role roles[2];

static void hear(struct http_exchange *x, const char *what, size_t len)
{
    const struct role *role = http_arg(x);

    if (role->f->heard.len == 0)
        buf_printf(&role->f->heard, "%s: ", role->name);
    else
        buf_append(&role->f->heard, ", ", 2);
    buf_append(&role->f->heard, what, len);
}

static void hear_text(struct http_exchange *x, const char *what)
{
    hear(x, what, strlen(what));
}

/* Behind "/hand", to "second", which looks at the rest. */
static const char *role_path(const struct http_exchange *x)
{
    const char *path = http_path(x);

    if (http_arg(x) == &roles[0])
        return path;
    return strchr(path + 1, '/');
}

static bool is_path(const struct http_exchange *x, const char *path)
{
    return strcmp(role_path(x), path) == 0;
}

static void answer_text(struct http_exchange *x, struct bytes body)
{
    http_respond(x, &(struct http_response){.status = 200, .body = body});
}

static void send_big(struct http_exchange *x)
{
    static const uint8_t part[5000] = {'x'};
    struct http_fixture *f = ((struct role *)http_arg(x))->f;

    while (f->sent < BIG_BYTES && http_queued(x) < HTTP_LOW_BYTES) {
        http_send(x, bytes_of(part, sizeof(part)));
        f->sent += sizeof(part);
        if (http_queued(x) > f->most_queued)
            f->most_queued = http_queued(x);
    }
    if (f->sent >= BIG_BYTES)
        http_end(x);
}

static void on_head(struct http_exchange *x)
{
    struct http_fixture *f = ((struct role *)http_arg(x))->f;

    f->x = x;
    hear_text(x, "head");
    if (http_arg(x) == &roles[0] && strncmp(http_path(x), "/hand/", 6) == 0) {
        http_hand_over(x, &roles[1].service);
        return;
    }
    if (is_path(x, "/echo"))
        http_take_body(x, ECHO_MAX);
    if (is_path(x, "/stream"))
        http_take_body(x, HTTP_ENDLESS);
    if (is_path(x, "/wait-body") || is_path(x, "/wait-stream") ||
        is_path(x, "/late"))
        http_take_body(x, ECHO_MAX);
    if (is_path(x, "/stream") || is_path(x, "/wait-stream"))
        http_begin(x, &(struct http_response){.status = 200});
    if (f->pauses)
        http_pause_body(x);
}

static void on_body(struct http_exchange *x, struct bytes part)
{
    struct http_fixture *f = ((struct role *)http_arg(x))->f;

    if (part.len < 20)
        hear(x, (const char *)part.data, part.len);
    if (!is_path(x, "/stream")) {
        buf_append(&f->kept, part.data, part.len);
        return;
    }
    http_send(x, part);
    if (http_queued(x) >= HTTP_LOW_BYTES)
        http_pause_body(x);
}

static void on_request(struct http_exchange *x)
{
    struct http_fixture *f = ((struct role *)http_arg(x))->f;

    hear_text(x, "request");
    if (http_arg(x) == &roles[0] &&
        strncmp(http_path(x), "/hand-late/", 11) == 0)
        http_hand_over(x, &roles[1].service);
    else if (is_path(x, "/plain"))
        answer_text(x, bytes_of("hello", 5));
    else if (is_path(x, "/echo"))
        answer_text(x, bytes_of(f->kept.data, f->kept.len));
    else if (is_path(x, "/stream"))
        http_end(x);
    else if (is_path(x, "/big")) {
        http_begin(x, &(struct http_response){.status = 200});
        send_big(x);
    }
}

static void on_drained(struct http_exchange *x)
{
    assert_true(http_queued(x) < HTTP_LOW_BYTES);
    if (is_path(x, "/big"))
        send_big(x);
    else
        http_resume_body(x);
}

static void on_cut(struct http_exchange *x, const char *why)
{
    hear_text(x, why);
    if (is_path(x, "/late"))
        answer_text(x, bytes_of(why, strlen(why)));
}

static void on_closed(struct http_exchange *x)
{
    struct http_fixture *f = ((struct role *)http_arg(x))->f;

    hear_text(x, "closed");
    f->kept.len = 0;
    if (f->x == x)
        f->x = NULL;
}

static const struct http_handler handler = {on_head,    on_body, on_request,
                                            on_drained, on_cut,  on_closed};

/* ---- life ------------------------------------------------------------ */

int http_setup(void **state)
{
    struct http_fixture *f = &fixture;
    unsigned version = *(const char *)*state == '2' ? 2 : 1;

    *f = (struct http_fixture){.version = version, .fd = -1, .reads = true};
    roles[0] = (struct role){f, "first", {&handler, &roles[0]}};
    roles[1] = (struct role){f, "second", {&handler, &roles[1]}};
    f->config = (struct http2_config){.handler = &http2_exchanges,
                                      .max_concurrent_streams = 100,
                                      .arg = &roles[0].service};
    f->shards = (struct shards){.list = &f->shard, .n = 1};
    f->shard.shards = &f->shards;
    overload_open(&f->shards);
    shard_loop_open(&f->shard);
    *state = f;
    http_dial(f);
    return 0;
}

int http_teardown(void **state)
{
    struct http_fixture *f = *state;

    if (f->fd >= 0)
        http_hang_up(f);
    shard_loop_stop(&f->shard);
    uv_run(&f->shard.loop, UV_RUN_DEFAULT);
    shard_loop_close(&f->shard);
    overload_close(&f->shards);
    assert_null(f->x);
    buf_close(&f->heard);
    buf_close(&f->kept);
    buf_close(&f->answer);
    buf_close(&f->outgoing);
    return 0;
}
