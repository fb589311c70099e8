/* Tests which connections two shards close at their limit, over socketpairs. */
#include "chorad/connection.h"

#include "net/connection/internal.h"
#include "testing.h"

#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define LIMIT 40
#define SOCKETS_MAX (2 * LIMIT)

struct client {
    struct connection *connection;
    bool has_stream;
};

static void *open_client(struct connection *c, void *arg)
{
    struct client *client = mem_zalloc(sizeof(*client));

    (void)arg;
    client->connection = c;
    return client;
}

/* A call is one letter, which is its user. A capital letter opens a stream. */
static void take_call(void *state, const uint8_t *data, size_t len)
{
    struct client *client = state;
    uint8_t user = data[0] | 0x20;

    client->has_stream |= data[0] != user;
    if (connection_lacks_user(client->connection))
        connection_set_user(client->connection, bytes_of(&user, 1));
    connection_note_call(client->connection, client->has_stream, true);
    connection_note_progress(client->connection);
    connection_put(client->connection, data, len);
    connection_want_output(client->connection);
}

static bool has_no_stream(const void *state)
{
    return !((const struct client *)state)->has_stream;
}

static const struct connection_protocol protocol = {.open = open_client,
                                                    .input = take_call,
                                                    .is_idle = has_no_stream,
                                                    .closed = free};

static struct shards *shards;
static int fds[SOCKETS_MAX];
static int fds_n;

static int setup(void **state)
{
    (void)state;
    fds_n = 0;
    shards = shards_open(&(struct shards_config){
        .n = 2, .name = "test", .max_connections = LIMIT});
    shards_start(shards);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    shards_close(shards);
    for (int i = 0; i < fds_n; i++)
        close(fds[i]);
    return 0;
}

static void expect_reply(int fd)
{
    char reply;

    assert_int_equal(
        poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, TEST_WAIT_MS), 1);
    assert_int_equal(read(fd, &reply, 1), 1);
}

/* The call is sent first, so that a pause of the test cannot make the connection idle. */
static int dial(char call)
{
    int pair[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    assert_int_equal(fcntl(pair[0], F_SETFL, O_NONBLOCK), 0);
    if (call != 0)
        assert_int_equal(write(pair[1], &call, 1), 1);
    shards_take(shards, pair[0], &protocol, NULL);
    if (call != 0)
        expect_reply(pair[1]);
    fds[fds_n] = pair[1];
    return fds_n++;
}

static int count_closed(int from, int to)
{
    int closed = 0;

    for (int i = from; i < to; i++)
        closed += poll(&(struct pollfd){.fd = fds[i], .events = POLLIN}, 1, 0);
    return closed;
}

static void await_closed(int from, int to, int want)
{
    for (int ms = 0; ms < TEST_WAIT_MS && count_closed(from, to) < want; ms++)
        usleep(1000);
    assert_int_equal(count_closed(from, to), want);
}

/* Also shows that the shards have had time to close any other connection. */
static void expect_refusal(char call)
{
    int newcomer = dial(call);

    await_closed(newcomer, newcomer + 1, 1);
}

static void test_largest_holder_pays(void **state)
{
    (void)state;
    dial('g');
    while (fds_n < LIMIT)
        dial('B');
    usleep(1100000); /* the grace period of the idle connection */
    expect_refusal('B');
    assert_int_equal(count_closed(0, LIMIT), 0);
    for (int i = 0; i < 4; i++)
        dial('G');
    await_closed(1, LIMIT, 4);
    expect_refusal('B');
    assert_int_equal(count_closed(1, LIMIT), 4);
    assert_int_equal(count_closed(0, fds_n), 4 + 2);
}

/* The connections alternate between the shards, so the newcomer's shard has none of 'B'. */
static void test_holder_on_another_shard(void **state)
{
    (void)state;
    while (fds_n < LIMIT)
        dial(fds_n % 2 == 1 ? 'B' : "CDEF"[fds_n / 2 % 4]);
    dial('G');
    await_closed(0, LIMIT, 1);
    for (int i = 0; i < fds_n; i += 2)
        assert_int_equal(count_closed(i, i + 1), 0);
}

static void test_connections_in_use_go_last(void **state)
{
    (void)state;
    while (fds_n < LIMIT)
        dial('B');
    for (int i = 0; i < LIMIT - 2; i++) {
        assert_int_equal(write(fds[i], "B", 1), 1);
        expect_reply(fds[i]);
    }
    dial('G');
    await_closed(LIMIT - 2, LIMIT, 1);
    assert_int_equal(count_closed(0, LIMIT - 2), 0);
}

static void test_only_a_call_replaces_an_idle_connection(void **state)
{
    (void)state;
    while (fds_n < LIMIT)
        dial('b');
    expect_refusal(0);
    assert_int_equal(count_closed(0, LIMIT), 0);
    dial('B');
    await_closed(0, LIMIT, 1);
    expect_refusal(0);
    assert_int_equal(count_closed(0, fds_n), 1 + 2);
}

static void test_even_spread_keeps_its_streams(void **state)
{
    (void)state;
    while (fds_n < LIMIT + 8)
        dial("ABCDEFGH"[fds_n % 8]);
    expect_refusal('z');
    assert_int_equal(count_closed(0, LIMIT + 8), 0);
    /* Small holders count too, or one with a few more would be an outlier. */
    assert_in_range(holders_count(&shards->holders).squares, 8 * 6 * 6,
                    8 * 6 * 6 + 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_largest_holder_pays),
        TEST(test_holder_on_another_shard),
        TEST(test_connections_in_use_go_last),
        TEST(test_only_a_call_replaces_an_idle_connection),
        TEST(test_even_spread_keeps_its_streams),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
