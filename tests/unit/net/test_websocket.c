/* Websockets over a real shard: the handshake, messages, what the protocol
 * forbids, and closes. */
#include "websocket_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* ---- the handshake --------------------------------------------------- */

#define KEY "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
#define VERSION "Sec-WebSocket-Version: 13\r\n"
#define UPGRADE "Connection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n"

/* The example of RFC 6455, 1.3. */
static void test_handshake(void **state)
{
    struct fixture *f = *state;
    const char *head;

    ws_say(f->fd, "GET / HTTP/1.1\r\nHost: a\r\n" UPGRADE KEY VERSION
                  "Sec-WebSocket-Protocol: first, second\r\n\r\n");
    head = ws_hear_head(f->fd);
    assert_non_null(strstr(head, "HTTP/1.1 101 Switching Protocols\r\n"));
    assert_non_null(strstr(head, "\r\nUpgrade: websocket\r\n"));
    assert_non_null(strstr(head, "\r\nConnection: Upgrade\r\n"));
    assert_non_null(strcasestr(
        head, "\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"));
    assert_non_null(strcasestr(head, "\r\nSec-WebSocket-Protocol: first\r\n"));
    assert_null(strstr(head, "Content-Length"));
    ws_wait(&ws_seen.opened, 1);
    ws_send_text(f->fd, FIN | TEXT, "hello");
    ws_expect_text(f->fd, FIN | TEXT, "hello");
}

static const struct {
    const char *request;
    const char *status;
} refusals[] = {
    {"POST / HTTP/1.1\r\nHost: a\r\n" UPGRADE KEY VERSION, "400"},
    {"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\n" KEY VERSION, "400"},
    {"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\n" KEY VERSION, "400"},
    {"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\n"
     "Upgrade: h2c\r\n" KEY VERSION,
     "400"},
    {"GET / HTTP/1.1\r\nHost: a\r\n" UPGRADE VERSION, "400"},
    {"GET / HTTP/1.1\r\nHost: a\r\n" UPGRADE VERSION
     "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25j\r\n",
     "400"},
    {"GET / HTTP/1.1\r\nHost: a\r\n" UPGRADE VERSION
     "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25j====\r\n",
     "400"},
    {"GET / HTTP/1.1\r\nHost: a\r\n" UPGRADE KEY, "426"},
    {"GET / HTTP/1.1\r\nHost: a\r\n" UPGRADE KEY "Sec-WebSocket-Version: 8\r\n",
     "426"},
    {"GET / HTTP/1.0\r\nConnection: Upgrade, keep-alive\r\n"
     "Upgrade: websocket\r\n" KEY VERSION,
     "400"},
};

/* After each the connection is good for another try. */
static void test_refusals(void **state)
{
    struct fixture *f = *state;
    size_t n = sizeof(refusals) / sizeof(refusals[0]);

    for (size_t i = 0; i < n; i++) {
        const char *head;
        char body[256];
        ssize_t len;

        ws_say(f->fd, refusals[i].request);
        ws_say(f->fd, "\r\n");
        head = ws_hear_head(f->fd);
        assert_memory_equal(head + 9, refusals[i].status, 3);
        assert_int_equal(
            strcmp(refusals[i].status, "426") == 0,
            strcasestr(head, "\r\nSec-WebSocket-Version: 13\r\n") != NULL);
        len = atoi(strstr(head, "Content-Length: ") + 16);
        assert_in_range(len, 1, sizeof(body));
        assert_int_equal(read(f->fd, body, (size_t)len), len);
    }
    assert_int_equal(ws_count(&ws_seen.refused), n);
    assert_int_equal(ws_count(&ws_seen.opened), 0);
    ws_upgrade(f->fd, "/");
}

/* Behind another request, with frames behind it, all in one piece. */
static void test_at_once(void **state)
{
    struct fixture *f = *state;
    static const char hi[] = "\x81\x82\x00\x00\x00\x00hi";

    ws_say(f->fd, "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
                  "GET / HTTP/1.1\r\nHost: a\r\n" UPGRADE KEY VERSION "\r\n");
    assert_int_equal(write(f->fd, hi, sizeof(hi) - 1), sizeof(hi) - 1);
    assert_memory_equal(ws_hear_head(f->fd) + 9, "400", 3);
    assert_non_null(strstr(ws_hear_head(f->fd), "HTTP/1.1 101 "));
    ws_expect_text(f->fd, FIN | TEXT, "hi");
}

/* Who is accepted and has left meanwhile is opened and closed. */
static void test_gone_before(void **state)
{
    struct fixture *f = *state;

    ws_ask(f->fd, "/late");
    ws_wait(&ws_seen.asked, 1);
    assert_int_equal(shutdown(f->fd, SHUT_WR), 0);
    ws_wait(&ws_seen.closed, 1);
    assert_int_equal(ws_count(&ws_seen.opened), 1);
    assert_int_equal(ws_count(&ws_seen.code), WEBSOCKET_CUT_OFF);
}

/* ---- messages -------------------------------------------------------- */

static void test_lengths(void **state)
{
    struct fixture *f = *state;
    static const size_t lengths[] = {0,   1,     2,     125,   126,
                                     127, 65535, 65536, 100000};
    static uint8_t data[100000];

    for (size_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)(i * 31 + i / 256);
    ws_upgrade(f->fd, "/");
    for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        struct bytes got;

        ws_send_frame(f->fd, FIN | BINARY, data, lengths[i]);
        got = ws_hear_frame(f->fd, FIN | BINARY);
        assert_int_equal(got.len, lengths[i]);
        if (got.len > 0)
            assert_memory_equal(got.data, data, got.len);
    }
}

/* A byte at a time, two messages and the beginning of a third. */
static void test_bytes(void **state)
{
    struct fixture *f = *state;
    static const char frames[] = "\x81\x83\x01\x02\x03\x04`ab"
                                 "\x82\x80\x01\x02\x03\x04"
                                 "\x81\xfe\x00";

    ws_upgrade(f->fd, "/");
    for (size_t i = 0; i < sizeof(frames) - 1; i++) {
        assert_int_equal(write(f->fd, frames + i, 1), 1);
        usleep(500);
    }
    ws_expect_text(f->fd, FIN | TEXT, "aca");
    ws_expect_text(f->fd, FIN | BINARY, "");
    close(f->fd);
    f->fd = -1;
    ws_wait(&ws_seen.closed, 1);
    assert_int_equal(ws_count(&ws_seen.code), WEBSOCKET_CUT_OFF);
    assert_int_equal(ws_count(&ws_seen.messages), 2);
}

/* Characters are cut where fragments are, and pings come in between. */
static void test_fragments(void **state)
{
    struct fixture *f = *state;

    ws_upgrade(f->fd, "/");
    ws_send_text(f->fd, MORE | TEXT, "sch\xc3");
    ws_send_text(f->fd, FIN | PING, "there?");
    ws_send_text(f->fd, MORE | CONTINUATION, "\xb6n ");
    ws_send_text(f->fd, MORE | CONTINUATION, "");
    ws_send_text(f->fd, FIN | PONG, "unasked");
    ws_send_text(f->fd, FIN | PING, "");
    ws_send_text(f->fd, FIN | CONTINUATION, "\xf0\x9f\x98\x80");
    ws_expect_text(f->fd, FIN | PONG, "there?");
    ws_expect_text(f->fd, FIN | PONG, "");
    ws_expect_text(f->fd, FIN | TEXT, "sch\xc3\xb6n \xf0\x9f\x98\x80");
    ws_send_text(f->fd, FIN | TEXT, "");
    ws_expect_text(f->fd, FIN | TEXT, "");
}

/* More frames than a turn has, in one piece, each answered in its order. */
static void test_many(void **state)
{
    struct fixture *f = *state;
    char number[8];

    ws_upgrade(f->fd, "/");
    for (unsigned round = 0; round < 3; round++) {
        struct buf frames = {0};

        for (unsigned i = 0; i < 2000; i++) {
            (void)snprintf(number, sizeof(number), "%u", i);
            ws_put_frame(&frames, FIN | TEXT, number, strlen(number));
        }
        ws_send_all(f->fd, frames.data, frames.len);
        buf_close(&frames);
        for (unsigned i = 0; i < 2000; i++) {
            (void)snprintf(number, sizeof(number), "%u", i);
            ws_expect_text(f->fd, FIN | TEXT, number);
        }
    }
}

/* ---- what is forbidden ----------------------------------------------- */

/* As they are on the wire; masks of zeros. */
#define FRAME(bytes) bytes, sizeof(bytes) - 1
#define MASK "\x00\x00\x00\x00"

static const struct {
    const char *frames;
    size_t len;
    unsigned code;
} faults[] = {
    {FRAME("\x81\x02hi"), 1002},                                 /* no mask */
    {FRAME("\xc1\x82" MASK "hi"), 1002},                         /* RSV1 */
    {FRAME("\x91\x82" MASK "hi"), 1002},                         /* RSV3 */
    {FRAME("\x83\x82" MASK "hi"), 1002},                         /* opcode 3 */
    {FRAME("\x8b\x82" MASK "hi"), 1002},                         /* opcode 11 */
    {FRAME("\x80\x82" MASK "hi"), 1002},                         /* of what? */
    {FRAME("\x01\x81" MASK "h\x81\x81" MASK "i"), 1002},         /* not ended */
    {FRAME("\x09\x81" MASK "h"), 0},                             /* cut ping */
    {FRAME("\x89\xfe\x00\x7e" MASK), 0},                         /* long ping */
    {FRAME("\x81\xfe\x00\x02" MASK "hi"), 0},                    /* too wide */
    {FRAME("\x82\xff\x80\x00\x00\x00\x00\x00\x00\x01" MASK), 0}, /* negative */
    {FRAME("\x81\x82" MASK "\xc3("), 1007},
    {FRAME("\x81\x83" MASK "\xed\xa0\x80"), 1007}, /* a surrogate */
    {FRAME("\x81\x81" MASK "\xc3"), 1007},         /* half a character */
    {FRAME("\x01\x81" MASK "\xc3\x80\x81" MASK "("), 1007},
    {FRAME("\x82\xff\x00\x00\x00\x00\x00\x04\x00\x01" MASK "a"), 1009},
    {FRAME("\x82\xff\x7f\xff\xff\xff\xff\xff\xff\xff" MASK "a"), 1009},
    {FRAME("\x88\x82" MASK "\x03\xe7"), 1002},     /* 999 */
    {FRAME("\x88\x82" MASK "\x03\xed"), 1002},     /* 1005 */
    {FRAME("\x88\x83" MASK "\x03\xe8\xff"), 1007}, /* a reason */
};

/* The client is told why, whatever follows is thrown away. */
static void test_faults(void **state)
{
    struct fixture *f = *state;

    close(f->fd);
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        f->fd = ws_dial(f);
        ws_upgrade(f->fd, "/");
        assert_int_equal(write(f->fd, faults[i].frames, faults[i].len),
                         faults[i].len);
        ws_send_text(f->fd, FIN | TEXT, "not for you");
        ws_expect_close(f->fd, faults[i].code);
        close(f->fd);
        ws_wait(&ws_seen.closed, (unsigned)i + 1);
        assert_int_equal(ws_count(&ws_seen.code), WEBSOCKET_CUT_OFF);
    }
    f->fd = -1;
    assert_int_equal(ws_count(&ws_seen.messages), 0);
}

/* No fragment is too long, all of them are. */
static void test_too_long(void **state)
{
    struct fixture *f = *state;
    static uint8_t part[MESSAGE_MAX / 4];

    ws_upgrade(f->fd, "/");
    ws_send_frame(f->fd, MORE | BINARY, part, sizeof(part));
    for (unsigned i = 0; i < 2; i++)
        ws_send_frame(f->fd, MORE | CONTINUATION, part, sizeof(part));
    ws_send_frame(f->fd, FIN | CONTINUATION, part, sizeof(part));
    assert_int_equal(ws_hear_frame(f->fd, FIN | BINARY).len, MESSAGE_MAX);
    ws_send_frame(f->fd, MORE | BINARY, part, sizeof(part));
    for (unsigned i = 0; i < 3; i++)
        ws_send_frame(f->fd, MORE | CONTINUATION, part, sizeof(part));
    ws_send_frame(f->fd, FIN | CONTINUATION, part, 1);
    ws_expect_close(f->fd, 1009);
    assert_int_equal(ws_count(&ws_seen.messages), 1);
}

/* ---- closes ---------------------------------------------------------- */

static void test_client_closes(void **state)
{
    struct fixture *f = *state;

    ws_upgrade(f->fd, "/");
    ws_send_text(f->fd, FIN | CLOSE, "\x0f\xa1\xc3\xb6 enough");
    ws_expect_close(f->fd, 4001);
    ws_wait(&ws_seen.closed, 1);
    assert_int_equal(ws_count(&ws_seen.code), 4001);
    close(f->fd);
    f->fd = ws_dial(f);
    ws_upgrade(f->fd, "/");
    ws_send_text(f->fd, FIN | CLOSE, "");
    ws_expect_close(f->fd, 0);
    ws_wait(&ws_seen.closed, 2);
    assert_int_equal(ws_count(&ws_seen.code), WEBSOCKET_NO_CODE);
}

/* Behind what was sent before; what the client sends meanwhile is for nobody.
 */
static void test_server_closes(void **state)
{
    struct fixture *f = *state;
    struct bytes got;

    ws_upgrade(f->fd, "/");
    ws_send_text(f->fd, FIN | TEXT, "one");
    ws_send_text(f->fd, FIN | TEXT, "!close 4002 go");
    ws_send_text(f->fd, FIN | TEXT, "two");
    ws_expect_text(f->fd, FIN | TEXT, "one");
    ws_expect_text(f->fd, FIN | CLOSE, "\x0f\xa2go");
    assert_int_equal(ws_count(&ws_seen.closed), 0);
    ws_send_text(f->fd, FIN | TEXT, "three");
    ws_send_text(f->fd, FIN | CLOSE, "\x0f\xa2");
    ws_expect_end(f->fd);
    ws_wait(&ws_seen.closed, 1);
    assert_int_equal(ws_count(&ws_seen.code), 4002);
    assert_int_equal(ws_count(&ws_seen.messages), 2);
    close(f->fd);
    f->fd = ws_dial(f);
    ws_upgrade(f->fd, "/");
    /* 122 bytes, and a character of two that would be the 123rd and 124th. */
    ws_send_text(f->fd, FIN | TEXT,
                 "!close 1011 "
                 "0123456789012345678901234567890123456789"
                 "0123456789012345678901234567890123456789"
                 "012345678901234567890123456789012345678901\xc3\xb6");
    got = ws_hear_frame(f->fd, FIN | CLOSE);
    assert_int_equal(got.len, 2 + 122);
}

struct drain {
    struct loop_task task;
    struct shard *shard;
};

static void drain(struct loop_task *task)
{
    shard_drain_connections(container_of(task, struct drain, task)->shard);
}

/* Also while a request is being answered. */
static void test_server_stops(void **state)
{
    struct fixture *f = *state;
    struct drain d = {.task.run = drain, .shard = shards_at(f->shards, 0)};
    int late = ws_dial(f);

    ws_ask(late, "/late");
    ws_upgrade(f->fd, "/");
    ws_wait(&ws_seen.opened, 1);
    ws_wait(&ws_seen.asked, 1);
    shard_post(d.shard, &d.task);
    assert_non_null(strstr(ws_hear_head(late), "HTTP/1.1 101 "));
    ws_expect_text(late, FIN | CLOSE, "\x03\xe9server stopped");
    close(late);
    ws_expect_text(f->fd, FIN | CLOSE, "\x03\xe9server stopped");
    ws_send_text(f->fd, FIN | CLOSE, "\x03\xe9");
    ws_expect_end(f->fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_handshake),     TEST(test_refusals),
        TEST(test_at_once),       TEST(test_gone_before),
        TEST(test_lengths),       TEST(test_bytes),
        TEST(test_fragments),     TEST(test_many),
        TEST(test_faults),        TEST(test_too_long),
        TEST(test_client_closes), TEST(test_server_closes),
        TEST(test_server_stops),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
