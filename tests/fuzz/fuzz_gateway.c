/* What a client sends to a stream of JSON values, in pieces, and a service that doesn't
 * always read. The first byte says which method, the second how long the pieces are.
 * Calls from inside are made here: the module that makes them isn't linked. */
#include "api/gateway/json_stream.h"

#include "chorad/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define LONGEST 300

static const struct rpc_local_handler *handler;
static unsigned sent;
static bool held;
static bool over;
static bool busy;

struct rpc_local *rpc_local_open(struct rpc_server *server, struct shard *shard,
                                 const char *path,
                                 const struct rpc_metadata *metadata,
                                 const struct rpc_local_handler *with,
                                 void *user)
{
    (void)server;
    (void)shard;
    (void)path;
    (void)metadata;
    handler = with;
    return user;
}

bool rpc_local_send(struct rpc_local *local, struct bytes message)
{
    (void)local;
    /* As JSON it was longer. */
    CHECK(!held && message.len <= LONGEST);
    return !busy || ++sent % 3 != 0;
}

void rpc_local_half_close(struct rpc_local *local)
{
    (void)local;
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
    return 0;
}

void rpc_local_cancel(struct rpc_local *local)
{
    (void)local;
}

static void on_item(struct json_stream *stream, int code, struct bytes json)
{
    (void)stream;
    (void)code;
    CHECK(!over && json.len > 0);
}

static void on_refusal(struct json_stream *stream, int code, struct bytes text)
{
    (void)stream;
    (void)text;
    CHECK(!over && code != GRPC_OK);
    over = true;
}

static void on_end(struct json_stream *stream)
{
    (void)stream;
    CHECK(!over);
    over = true;
}

static void on_hold(struct json_stream *stream, bool hold)
{
    (void)stream;
    held = hold;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct json_output output = {
        .item = on_item, .refuse = on_refusal, .end = on_end, .hold = on_hold};
    const struct gateway gateway = {.body_max = LONGEST};
    struct json_stream stream = {.output = &output, .gateway = &gateway};
    size_t step;

    if (size < 2)
        return 0;
    stream.path = &gateway_paths[data[0] % gateway_paths_n];
    step = 1 + data[1] % 32;
    held = false;
    over = false;
    busy = data[1] >= 128;
    json_stream_open(&stream);
    for (size_t at = 2; at < size; at += step) {
        json_stream_input(
            &stream, bytes_of(data + at, size - at < step ? size - at : step));
        CHECK(stream.in.len - stream.begin <= LONGEST + step);
        while (held) {
            held = false;
            handler->on_ready(&stream);
        }
    }
    json_stream_input_end(&stream);
    if (stream.call != NULL)
        handler->on_end(&stream, data[0] % 3, "<\xff");
    json_stream_close(&stream);
    return 0;
}
