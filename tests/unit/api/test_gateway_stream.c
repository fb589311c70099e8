/* Streams of JSON into a method and back, cut anywhere, with a service that doesn't
 * always read. Calls from inside are this test's own: the module that makes them
 * isn't linked. */
#include "api/gateway/json_stream.h"

#include "chorad/base/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define LONGEST 200

/* What the method and the client have been told, in order. */
static struct {
    struct json_stream stream;
    struct gateway gateway;
    const struct rpc_local_handler *handler;
    struct buf told;
    struct prng random;
    bool busy; /* the service now and then doesn't read */
    bool held;
    int err; /* that has ended the call */
} t;

#define TELL(...) buf_printf(&t.told, __VA_ARGS__)

/* ---- the method ------------------------------------------------------ */

struct rpc_local *rpc_local_open(struct rpc_server *server, struct shard *shard,
                                 const char *path,
                                 const struct rpc_metadata *metadata,
                                 const struct rpc_local_handler *handler,
                                 void *user)
{
    (void)server;
    (void)shard;
    (void)metadata;
    assert_string_equal(path, t.stream.path->method);
    assert_ptr_equal(user, &t.stream);
    t.handler = handler;
    TELL("open ");
    return (struct rpc_local *)&t;
}

bool rpc_local_send(struct rpc_local *local, struct bytes message)
{
    (void)local;
    assert_false(t.held);
    TELL("[");
    for (size_t i = 0; i < message.len; i++)
        TELL("%02x", message.data[i]);
    TELL("] ");
    return !t.busy || prng_below(&t.random, 2) == 0;
}

void rpc_local_half_close(struct rpc_local *local)
{
    (void)local;
    TELL("half ");
}

void rpc_local_pause(struct rpc_local *local)
{
    (void)local;
}

void rpc_local_resume(struct rpc_local *local)
{
    (void)local;
}

int rpc_local_error(const struct rpc_local *local)
{
    (void)local;
    return t.err;
}

void rpc_local_cancel(struct rpc_local *local)
{
    (void)local;
    TELL("cancel ");
}

/* ---- the client ------------------------------------------------------ */

static void take_item(struct json_stream *stream, int code, struct bytes json)
{
    (void)stream;
    TELL("%d:%.*s ", code, (int)json.len, (const char *)json.data);
}

static void take_part(struct json_stream *stream, struct bytes json)
{
    (void)stream;
    TELL("part:%.*s ", (int)json.len, (const char *)json.data);
}

static void take_abort(struct json_stream *stream)
{
    (void)stream;
    TELL("abort ");
}

static void take_refusal(struct json_stream *stream, int code,
                         struct bytes text)
{
    (void)stream;
    TELL("refused %d:%.*s ", code, (int)text.len, (const char *)text.data);
}

static void take_end(struct json_stream *stream)
{
    (void)stream;
    TELL("end ");
}

static void take_hold(struct json_stream *stream, bool hold)
{
    (void)stream;
    t.held = hold;
}

static size_t give_backlog(const struct json_stream *stream)
{
    (void)stream;
    return 7;
}

static const struct json_output output = {.item = take_item,
                                          .part = take_part,
                                          .abort = take_abort,
                                          .refuse = take_refusal,
                                          .end = take_end,
                                          .hold = take_hold,
                                          .backlog = give_backlog};

static void begin_stream(const char *path)
{
    t.gateway.body_max = LONGEST;
    t.held = false;
    t.told.len = 0;
    t.stream = (struct json_stream){.output = &output,
                                    .path = gateway_path_find(path),
                                    .gateway = &t.gateway};
    json_stream_open(&t.stream);
}

/* In pieces of up to nine bytes; a service that doesn't read does so in time. */
static void feed_stream(const char *text)
{
    while (*text != '\0') {
        size_t len = 1 + prng_below(&t.random, 9);

        len = strnlen(text, len);
        json_stream_input(&t.stream, bytes_of(text, len));
        text += len;
        while (t.held) {
            t.held = false;
            t.handler->on_ready(&t.stream);
        }
    }
}

static void expect_told(const char *wanted)
{
    buf_append(&t.told, "", 1);
    assert_string_equal((char *)t.told.data, wanted);
    t.told.len = 0;
}

static void end_stream(void)
{
    json_stream_close(&t.stream);
    buf_close(&t.told);
}

/* ---- tests ----------------------------------------------------------- */

static void test_pieces(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 500; seed++) {
        t.random.state = seed;
        t.busy = seed % 2 == 1;
        begin_stream("/v3/lease/keepalive");
        feed_stream(" {\"ID\":1}{\"ID\":\"2\"}\n{\"x\":[{}], \"ID\" : 3 } ");
        json_stream_input_end(&t.stream);
        expect_told("open [0801] [0802] [0803] half ");
        t.handler->on_message(&t.stream, bytes_of("\x10\x05", 2));
        t.handler->on_end(&t.stream, GRPC_OK, "");
        expect_told("0:{\"result\":{\"ID\":\"5\"}} end ");
        end_stream();
    }
}

/* So many in one piece, and a service that takes a few at a time. */
static void test_many_values(void **state)
{
    struct buf text = {0};
    size_t values = 0;
    size_t moved = 0;

    (void)state;
    for (unsigned i = 0; i < 100000; i++)
        buf_append(&text, "{}", 2);
    t.busy = true;
    begin_stream("/v3/lease/keepalive");
    t.gateway.body_max = text.len;
    json_stream_input(&t.stream, bytes_of(text.data, text.len));
    t.held = false;
    while (t.stream.full) {
        size_t before = t.stream.in.len;

        t.handler->on_ready(&t.stream);
        moved += t.stream.in.len < before ? t.stream.in.len : 0;
    }
    for (size_t i = 0; i < t.told.len; i++)
        values += t.told.data[i] == '[';
    assert_int_equal(values, 100000);
    assert_true(moved <= text.len);
    assert_int_equal(t.stream.in.cap, 0);
    t.busy = false;
    buf_close(&text);
    end_stream();
}

/* What a stream has asked before stays asked. */
static void test_bad_value(void **state)
{
    (void)state;
    begin_stream("/v3/lease/keepalive");
    feed_stream("{\"ID\":1}{\"ID\":x{\"ID\":2}");
    json_stream_input_end(&t.stream);
    expect_told("open [0801] half ");
    t.handler->on_end(&t.stream, GRPC_NOT_FOUND, "<gone>");
    expect_told("5:{\"error\":{\"code\":5,\"message\":"
                "\"\\u003cgone\\u003e\",\"grpc_code\":5,"
                "\"http_code\":404,\"http_status\":\"Not Found\"}} end ");
    end_stream();
}

static void test_one_value(void **state)
{
    (void)state;
    begin_stream("/v3/election/observe");
    feed_stream("{\"name\":\"YQ==\"}{\"name\":\"Yg==\"}");
    expect_told("open [0a0161] ");
    end_stream();
    begin_stream("/v3/election/observe");
    json_stream_input_end(&t.stream);
    expect_told("open [] ");
    end_stream();
    begin_stream("/v3/election/observe");
    feed_stream("{\"name\"");
    json_stream_input_end(&t.stream);
    expect_told("refused 3:unexpected EOF ");
    end_stream();
    begin_stream("/v3/kv/range");
    feed_stream("{\"key\":\"YQ==\"}");
    assert_int_equal(t.handler->backlog(&t.stream), 7);
    t.handler->on_message(&t.stream, bytes_of("\x20\x01", 2));
    t.handler->on_end(&t.stream, GRPC_OK, "");
    expect_told("open [0a0161] 0:{\"count\":\"1\"} end ");
    end_stream();
}

static void test_long_answer(void **state)
{
    (void)state;
    begin_stream("/v3/kv/range");
    feed_stream("{\"key\":\"YQ==\"}");
    t.handler->on_part(&t.stream, bytes_of("\x18\x01", 2));
    expect_told("open [0a0161] part:{\"more\":true ");
    t.handler->on_message(&t.stream, bytes_of("\x20\x01", 2));
    t.handler->on_end(&t.stream, GRPC_OK, "");
    expect_told("0:,\"count\":\"1\"} end ");
    end_stream();
}

/* No error object follows a part, whether the call or its input fails. */
static void test_error_in_item(void **state)
{
    char text[LONGEST + 2] = "";

    (void)state;
    begin_stream("/v3/watch");
    t.handler->on_part(&t.stream, bytes_of("\x18\x01", 2));
    t.handler->on_end(&t.stream, GRPC_INTERNAL, "compacted");
    expect_told("open part:{\"result\":{\"created\":true abort ");
    end_stream();
    memset(text, ' ', sizeof(text) - 1);
    begin_stream("/v3/watch");
    t.handler->on_part(&t.stream, bytes_of("\x18\x01", 2));
    feed_stream(text);
    expect_told("open part:{\"result\":{\"created\":true cancel abort ");
    end_stream();
}

static void test_long_value(void **state)
{
    char text[LONGEST + 50];

    (void)state;
    memset(text, ' ', sizeof(text) - 1);
    text[sizeof(text) - 1] = '\0';
    begin_stream("/v3/lease/keepalive");
    feed_stream(text);
    feed_stream("{}");
    expect_told("open cancel 8:{\"error\":{\"code\":8,\"message\":"
                "\"grpc: received message larger than max\","
                "\"grpc_code\":8,\"http_code\":429,"
                "\"http_status\":\"Too Many Requests\"}} end ");
    end_stream();
}

static void test_redirection_follows_the_error_code(void **state)
{
    (void)state;
    begin_stream("/v3/watch");
    t.stream.metadata.is_redirectable = true;
    t.err = ERR_STOPPED;
    t.handler->on_end(&t.stream, GRPC_UNAVAILABLE, "any text");
    expect_told("open abort ");
    end_stream();

    begin_stream("/v3/watch");
    t.stream.metadata.is_redirectable = true;
    t.err = 0;
    t.handler->on_end(&t.stream, GRPC_UNAVAILABLE, err_text(ERR_STOPPED));
    assert_null(memmem(t.told.data, t.told.len, "abort", 5));
    end_stream();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pieces),
        cmocka_unit_test(test_many_values),
        cmocka_unit_test(test_bad_value),
        cmocka_unit_test(test_one_value),
        cmocka_unit_test(test_long_value),
        cmocka_unit_test(test_long_answer),
        cmocka_unit_test(test_error_in_item),
        cmocka_unit_test(test_redirection_follows_the_error_code),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
