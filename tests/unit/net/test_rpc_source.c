/* Answers whose message is made while the client takes it, and those that are
 * too long to be sent. */
#include "chorad/grpc.h"
#include "test_rpc_client.h"

#include <stdatomic.h>

#define BEGINNING "beginning"
#define BEHIND ((size_t)300000)
#define PACED ((size_t)16 << 20)

static atomic_uint released;

static int read_slice(struct http2_source *source, size_t max, struct buf *out)
{
    size_t len = source->left < max ? source->left : max;

    memset(buf_reserve(out, len), 's', len);
    out->len += len;
    source->left -= len;
    return 0;
}

static void release(struct http2_source *source)
{
    atomic_fetch_add(&released, 1);
    free(source);
}

static void reply_from(struct rpc_call *call,
                       int (*read)(struct http2_source *, size_t, struct buf *),
                       size_t behind)
{
    struct http2_source *source = mem_alloc(sizeof(*source));
    struct buf buf = {0};

    *source = (struct http2_source){read, release, behind};
    buf_append(&buf, BEGINNING, strlen(BEGINNING));
    rpc_reply_source(call, &buf, source);
}

static void open_long(struct rpc_call *call)
{
    reply_from(call, read_slice, BEHIND);
}

static void open_paced(struct rpc_call *call)
{
    reply_from(call, read_slice, PACED);
}

static void open_too_long(struct rpc_call *call)
{
    reply_from(call, read_slice, (size_t)INT32_MAX + 1 - strlen(BEGINNING));
}

/* Above what a message's length can say; the memory is one and the same. */
#define PIECE ((size_t)64 << 20)
#define PIECES 65

static void open_too_long_stream(struct rpc_call *call)
{
    struct shared *shared = shared_new(PIECE);
    struct rpc_piece pieces[PIECES];

    for (size_t i = 0; i < PIECES; i++)
        pieces[i] = (struct rpc_piece){bytes_of(shared->data, PIECE), shared};
    rpc_send(call, pieces, PIECES);
    rpc_send_copy(call, bytes_of("late", 4));
    shared_unref(shared);
}

static void stream_done(struct rpc_call *call)
{
    (void)call;
}

static const struct rpc_method methods[] = {
    {.name = "Long", .kind = RPC_UNARY, .open = open_long},
    {.name = "Paced", .kind = RPC_UNARY, .open = open_paced},
    {.name = "TooLong", .kind = RPC_UNARY, .open = open_too_long},
    {.name = "TooLongStream",
     .kind = RPC_SERVER_STREAM,
     .open = open_too_long_stream,
     .on_done = stream_done},
};
static const struct rpc_service service = {
    .name = "test.Service",
    .methods = methods,
    .n = sizeof(methods) / sizeof(methods[0]),
};
static const struct rpc_service *const services[] = {&service, NULL};

static int setup(void **state)
{
    static struct fixture f;
    struct rpc_config config = {.services = services,
                                .shards = new_shards(1),
                                .max_recv_bytes = 1000,
                                .max_concurrent_streams = UINT32_MAX,
                                .keepalive_min_ms = 5000};

    atomic_store(&released, 0);
    connect_to(&f, &config);
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    disconnect(*state);
    return 0;
}

static void assert_whole(struct fixture *f, const char *method, size_t behind)
{
    struct client_call c;

    atomic_store(&released, 0);
    begin(f, &c, method);
    unary_start(&c, "", 0, NULL, 0);
    unary_finish(&c);
    assert_int_equal(c.code, GRPC_STATUS_OK);
    assert_int_equal(c.body.len, strlen(BEGINNING) + behind);
    assert_memory_equal(c.body.data, BEGINNING "s", strlen(BEGINNING) + 1);
    assert_int_equal(c.body.data[c.body.len - 1], 's');
    assert_int_equal(atomic_load(&released), 1);
    end(&c);
}

static void test_one_message(void **state)
{
    assert_whole(*state, "test.Service/Long", BEHIND);
}

static void test_many_slices(void **state)
{
    assert_whole(*state, "test.Service/Paced", PACED);
}

/* Nothing of it is made. */
static void test_too_long(void **state)
{
    assert_unary(*state, "test.Service/TooLong", "", 0,
                 GRPC_STATUS_RESOURCE_EXHAUSTED,
                 "grpc: trying to send message larger than max "
                 "(2147483648 vs. 2147483647)");
    assert_int_equal(atomic_load(&released), 1);
}

static void test_too_long_for_a_stream(void **state)
{
    assert_unary(*state, "test.Service/TooLongStream", "", 0,
                 GRPC_STATUS_RESOURCE_EXHAUSTED,
                 "grpc: trying to send message larger than max "
                 "(4362076160 vs. 2147483647)");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_one_message, setup, teardown),
        cmocka_unit_test_setup_teardown(test_many_slices, setup, teardown),
        cmocka_unit_test_setup_teardown(test_too_long, setup, teardown),
        cmocka_unit_test_setup_teardown(test_too_long_for_a_stream, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
