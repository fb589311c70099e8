/* Connections with TLS: OpenSSL's own client over socketpairs, a shard behind. */
#include "chorad/connection.h"

#include "chorad/base/cpu.h"
#include "chorad/base/log.h"
#include "net/connection/internal.h"
#include "testing.h"
#include "tls_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define WAIT_MS TEST_WAIT_MS
#define LARGE ((size_t)4 << 20)

static uint8_t large[LARGE];

/* What the protocol has seen; changed by shards. */
static atomic_uint opened_n;
static atomic_uint closed_n;
static atomic_uint ended_n;
static atomic_uint released_n;

static void wait_for(const atomic_uint *n, unsigned want)
{
    for (unsigned ms = 0; atomic_load(n) < want && ms < WAIT_MS; ms++)
        usleep(1000);
    assert_int_equal(atomic_load(n), want);
}

/* ---- the protocol --------------------------------------------------------- */

/* `arg` is its name, which the client is told first. */
static void *opened(struct connection *c, void *arg)
{
    atomic_fetch_add(&opened_n, 1);
    connection_put(c, arg, strlen(arg));
    connection_want_output(c);
    return c;
}

static void release(void *owner)
{
    (void)owner;
    atomic_fetch_add(&released_n, 1);
}

/* The first byte says what to do: echo what follows, send much, tell the
 * client's name, or finish. */
static void input(void *state, const uint8_t *data, size_t len)
{
    struct connection *c = state;
    struct bytes name;

    switch (data[0]) {
    case 'e':
        connection_put(c, data + 1, len - 1);
        break;
    case 'l':
        for (size_t at = 0; at < LARGE; at += LARGE / 4)
            connection_put_ref(c, bytes_of(large + at, LARGE / 4), release,
                               NULL);
        connection_put(c, "end", 3);
        break;
    case 'n':
        name = connection_common_name(c);
        connection_put(c, name.data != NULL ? "is " : "nobody",
                       name.data != NULL ? 3 : 6);
        connection_put(c, name.data, name.len);
        break;
    case 'f':
        connection_put(c, "bye", 3);
        connection_finish(c);
        break;
    default:
        break;
    }
    connection_want_output(c);
}

static bool output(void *state)
{
    (void)state;
    return false;
}

static void ended(void *state)
{
    atomic_fetch_add(&ended_n, 1);
    connection_put(state, "ended", 5);
    connection_finish(state);
}

static void closed(void *state)
{
    (void)state;
    atomic_fetch_add(&closed_n, 1);
}

static const struct connection_protocol protocol = {.open = opened,
                                                    .input = input,
                                                    .output = output,
                                                    .end = ended,
                                                    .closed = closed};

/* ---- the client ----------------------------------------------------------- */

struct client {
    SSL *ssl;
    int fd;
    size_t piece; /* bytes that leave at once; 0: all there are */
    size_t pause; /* bytes of each message after which it pauses; 0: none */
};

struct fixture {
    struct shards *shards;
    struct tls *tls;
    struct connection_tls port;
    SSL_CTX *ctx;
    struct client client;
};

/* What the session has put out; a socket that is closed there is the test's to
 * notice. */
static void client_send(struct client *client)
{
    BIO *out = SSL_get_wbio(client->ssl);
    uint8_t *data;
    long len = BIO_get_mem_data(out, &data);

    for (long at = 0; at < len;) {
        size_t n = (size_t)(len - at);

        if (client->piece > 0 && n > client->piece)
            n = client->piece;
        else if (client->pause > 0 && at == 0 && n > client->pause)
            n = client->pause;
        else if (client->pause > 0)
            usleep(20000);
        if (send(client->fd, data + at, n, MSG_NOSIGNAL) != (ssize_t)n)
            break;
        at += (long)n;
    }
    (void)BIO_reset(out);
}

/* False: the server has closed. */
static bool client_receive(struct client *client)
{
    struct pollfd p = {.fd = client->fd, .events = POLLIN};
    uint8_t data[70000];
    ssize_t n;

    assert_int_equal(poll(&p, 1, WAIT_MS), 1);
    n = read(client->fd, data, sizeof(data));
    if (n <= 0)
        return false;
    assert_int_equal(BIO_write(SSL_get_rbio(client->ssl), data, (int)n), n);
    return true;
}

static void client_open(struct fixture *f, bool http2)
{
    static const uint8_t h2[] = {2, 'h', '2'};
    struct client *client = &f->client;
    int fds[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds),
                     0);
    assert_int_equal(fcntl(fds[0], F_SETFL, O_NONBLOCK), 0);
    shards_take(f->shards, fds[0], &connection_by_handshake, &f->port);
    client->fd = fds[1];
    client->ssl = SSL_new(f->ctx);
    SSL_set_bio(client->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(client->ssl);
    if (http2)
        assert_int_equal(SSL_set_alpn_protos(client->ssl, h2, sizeof(h2)), 0);
}

static void client_close(struct client *client)
{
    if (client->ssl == NULL)
        return;
    SSL_free(client->ssl);
    client->ssl = NULL;
    close(client->fd);
}

/* Leaves the client's last message unsent: what it says first joins it. */
static void client_shake_hands(struct client *client)
{
    for (;;) {
        int result = SSL_do_handshake(client->ssl);

        if (result == 1)
            return;
        assert_int_equal(SSL_get_error(client->ssl, result),
                         SSL_ERROR_WANT_READ);
        client_send(client);
        assert_true(client_receive(client));
    }
}

static void say(struct client *client, const char *text)
{
    assert_int_equal(SSL_write(client->ssl, text, (int)strlen(text)),
                     strlen(text));
    client_send(client);
}

/* Reads so much, or up to the end; the result of the last SSL_read. */
static int hear(struct client *client, uint8_t *to, size_t len, size_t *got)
{
    for (*got = 0; *got < len;) {
        size_t n;
        int result;

        ERR_clear_error();
        result = SSL_read_ex(client->ssl, to + *got, len - *got, &n);
        if (result == 1) {
            *got += n;
            continue;
        }
        result = SSL_get_error(client->ssl, result);
        if (result != SSL_ERROR_WANT_READ || !client_receive(client))
            return result;
    }
    return SSL_ERROR_NONE;
}

static void expect(struct client *client, const char *text)
{
    uint8_t got[64];
    size_t n;

    assert_int_equal(hear(client, got, strlen(text), &n), SSL_ERROR_NONE);
    assert_memory_equal(got, text, strlen(text));
}

static void connect_client(struct fixture *f, bool http2)
{
    client_open(f, http2);
    client_shake_hands(&f->client);
}

/* ---- the fixture ---------------------------------------------------------- */

/* The shards go by the clock on the wall. */
static void issue_client(const char *name, const char *common_name)
{
    struct tls_request request =
        tls_fixture_request(common_name, TLS_USE_CLIENT);

    request.from_s = 0;
    request.until_s = INT64_C(4000000000);
    tls_fixture_issue(&tls_files, name, &request, &tls_files.ca);
}

static void renew_ca(void)
{
    struct tls_request request = tls_fixture_request("the CA", TLS_USE_CA);

    request.from_s = 0;
    request.until_s = INT64_C(4000000000);
    tls_pair_close(&tls_files.ca);
    assert_int_equal(tls_issue(&request, NULL, &tls_files.ca, NULL), 0);
    tls_fixture_write(&tls_files, "ca.pem", tls_files.ca.cert.data,
                      tls_files.ca.cert.len);
}

static void open_server(struct fixture *f, bool wants_clients)
{
    static char http2_name[] = "h2:";
    static char http1_name[] = "h1:";
    struct tls_settings settings = tls_fixture_server(&tls_files);

    settings.recheck_ms = 10;
    if (!wants_clients) {
        settings.client_cert_auth = false;
        settings.trusted_ca_file = NULL;
    }
    f->tls = tls_fixture_tls(&settings);
    f->port = (struct connection_tls){
        .tls = f->tls,
        .wait_ms = 10 * WAIT_MS,
        .http2 = &protocol,
        .http2_arg = http2_name,
        .other = &protocol,
        .other_arg = http1_name,
        .names_user = wants_clients,
    };
}

static int setup(void **state)
{
    static struct fixture f;
    struct shards_config config = {.n = 2, .name = "test"};

    f = (struct fixture){0};
    tls_fixture_open(&tls_files);
    renew_ca();
    atomic_store(&opened_n, 0);
    atomic_store(&closed_n, 0);
    atomic_store(&ended_n, 0);
    atomic_store(&released_n, 0);
    for (size_t i = 0; i < LARGE; i++)
        large[i] = (uint8_t)(i * 7 + i / 4096);
    f.ctx = SSL_CTX_new(TLS_client_method());
    f.shards = shards_open(&config);
    shards_start(f.shards);
    open_server(&f, false);
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    client_close(&f->client);
    if (f->shards != NULL)
        shards_close(f->shards);
    tls_close(f->tls);
    SSL_CTX_free(f->ctx);
    tls_fixture_close(&tls_files);
    assert_int_equal(atomic_load(&opened_n), atomic_load(&closed_n));
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

/* ---- tests ---------------------------------------------------------------- */

/* Once by itself, once with the first words behind the last message. */
static void test_echo(void **state)
{
    struct fixture *f = *state;

    connect_client(f, false);
    client_send(&f->client);
    expect(&f->client, "h1:");
    say(&f->client, "ehello");
    expect(&f->client, "hello");
    client_close(&f->client);
    connect_client(f, true);
    say(&f->client, "eat once");
    expect(&f->client, "h2:at once");
}

static void test_echo_of_tls12(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(SSL_CTX_set_max_proto_version(f->ctx, TLS1_2_VERSION), 1);
    connect_client(f, false);
    say(&f->client, "ehello");
    expect(&f->client, "h1:hello");
}

static void test_single_bytes(void **state)
{
    struct fixture *f = *state;

    client_open(f, false);
    f->client.piece = 1;
    client_shake_hands(&f->client);
    say(&f->client, "ehello");
    expect(&f->client, "h1:hello");
}

/* The client's second message begins with a record of 6 bytes, which is enough
 * for a step of the handshake. What comes then begins in the middle of the next
 * one. */
static void test_cut_record(void **state)
{
    struct fixture *f = *state;

    client_open(f, false);
    f->client.pause = 8;
    client_shake_hands(&f->client);
    say(&f->client, "ehello");
    expect(&f->client, "h1:hello");
}

/* More than a turn encrypts and more than the socket takes, for a reader that
 * is late. */
static void test_large(void **state)
{
    struct fixture *f = *state;
    uint8_t *got = malloc(LARGE);
    size_t n;

    connect_client(f, false);
    say(&f->client, "l");
    expect(&f->client, "h1:");
    usleep(50000);
    assert_int_equal(hear(&f->client, got, LARGE, &n), SSL_ERROR_NONE);
    assert_memory_equal(got, large, LARGE);
    expect(&f->client, "end");
    wait_for(&released_n, 4);
    free(got);
}

static void test_large_unread(void **state)
{
    struct fixture *f = *state;

    connect_client(f, false);
    say(&f->client, "l");
    wait_for(&opened_n, 1);
    usleep(20000);
    client_close(&f->client);
    wait_for(&closed_n, 1);
    wait_for(&released_n, 4);
}

static void test_finish(void **state)
{
    struct fixture *f = *state;
    uint8_t byte;
    size_t n;

    connect_client(f, false);
    say(&f->client, "f");
    expect(&f->client, "h1:bye");
    assert_int_equal(hear(&f->client, &byte, 1, &n), SSL_ERROR_ZERO_RETURN);
    assert_false(client_receive(&f->client));
}

/* A client that has said all still gets its answer. */
static void test_end(void **state)
{
    struct fixture *f = *state;

    connect_client(f, false);
    say(&f->client, "e1");
    expect(&f->client, "h1:1");
    assert_int_equal(SSL_shutdown(f->client.ssl), 0);
    client_send(&f->client);
    expect(&f->client, "ended");
    wait_for(&ended_n, 1);
    wait_for(&closed_n, 1);
}

static void test_damage(void **state)
{
    static const uint8_t record[] = {23, 3,  3,  0,  20, 1,  2,  3,  4,
                                     5,  6,  7,  8,  9,  10, 11, 12, 13,
                                     14, 15, 16, 17, 18, 19, 20};
    struct fixture *f = *state;
    uint8_t byte;
    size_t n;

    connect_client(f, false);
    say(&f->client, "e1");
    expect(&f->client, "h1:1");
    assert_int_equal(send(f->client.fd, record, sizeof(record), MSG_NOSIGNAL),
                     sizeof(record));
    assert_int_equal(hear(&f->client, &byte, 1, &n), SSL_ERROR_SSL);
    assert_int_equal(ERR_GET_REASON(ERR_peek_error()),
                     SSL_R_SSLV3_ALERT_BAD_RECORD_MAC);
    wait_for(&closed_n, 1);
}

/* ---- clients' certificates ------------------------------------------------ */

static void use_certificate(struct fixture *f, const char *cert,
                            const char *key)
{
    assert_int_equal(
        SSL_CTX_use_certificate_file(f->ctx, tls_fixture_path(&tls_files, cert),
                                     SSL_FILETYPE_PEM),
        1);
    assert_int_equal(
        SSL_CTX_use_PrivateKey_file(f->ctx, tls_fixture_path(&tls_files, key),
                                    SSL_FILETYPE_PEM),
        1);
}

static void test_name(void **state)
{
    struct fixture *f = *state;

    tls_close(f->tls);
    open_server(f, true);
    issue_client("bob", "bob");
    use_certificate(f, "bob.pem", "bob.key");
    connect_client(f, true);
    say(&f->client, "n");
    expect(&f->client, "h2:is bob");
    client_close(&f->client);
    f->port.names_user = false;
    connect_client(f, true);
    say(&f->client, "n");
    expect(&f->client, "h2:nobody");
}

/* Its authority has been replaced meanwhile. */
static void test_no_longer_trusted(void **state)
{
    struct fixture *f = *state;
    bool changed;

    tls_close(f->tls);
    open_server(f, true);
    issue_client("bob", "bob");
    use_certificate(f, "bob.pem", "bob.key");
    connect_client(f, true);
    say(&f->client, "e1");
    expect(&f->client, "h2:1");
    usleep(50000);
    say(&f->client, "e2");
    expect(&f->client, "2");
    renew_ca();
    assert_int_equal(tls_reload(f->tls, FIXTURE_NOW, &changed, NULL), 0);
    assert_true(changed);
    assert_false(client_receive(&f->client));
    wait_for(&closed_n, 1);
}

/* The alert arrives though the client has gone on talking. */
static void test_refused(void **state)
{
    struct fixture *f = *state;
    uint8_t byte;
    size_t n;

    tls_close(f->tls);
    open_server(f, true);
    connect_client(f, false);
    say(&f->client, "ehello");
    assert_int_equal(hear(&f->client, &byte, 1, &n), SSL_ERROR_SSL);
    assert_int_equal(ERR_GET_REASON(ERR_peek_error()),
                     SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED);
    assert_false(client_receive(&f->client));
    assert_int_equal(atomic_load(&opened_n), 0);
}

/* ---- clients that don't speak TLS ----------------------------------------- */

static void test_plain(void **state)
{
    static const char text[] = "GET / HTTP/1.1\r\n\r\n";
    struct fixture *f = *state;

    client_open(f, false);
    assert_int_equal(send(f->client.fd, text, 5, MSG_NOSIGNAL), 5);
    assert_false(client_receive(&f->client));
    assert_int_equal(atomic_load(&opened_n), 0);
}

static void test_silent(void **state)
{
    struct fixture *f = *state;

    f->port.wait_ms = 50;
    client_open(f, false);
    assert_false(client_receive(&f->client));
}

/* ---- a busy pool ---- */

/* This handshake timeout must outlast a pause of the test on a busy machine. */
#define SHORT_TIMEOUT_MS 3000

/* Each of these jobs occupies a thread until it gets a permit. */
static struct pool_job *blockers;
static atomic_uint blocked_n;
static sem_t permits;

static void block_thread(struct pool_job *job)
{
    (void)job;
    atomic_fetch_add(&blocked_n, 1);
    (void)sem_wait(&permits);
}

static void ignore_result(struct pool_job *job, int err)
{
    (void)job;
    (void)err;
}

/* Occupies all threads, and queues one more job that would do the same. */
static void block_pool(struct fixture *f)
{
    blockers = mem_zalloc((cpu_count() + 1) * sizeof(*blockers));
    atomic_store(&blocked_n, 0);
    assert_int_equal(sem_init(&permits, 0, 0), 0);
    for (unsigned i = 0; i <= cpu_count(); i++) {
        blockers[i].run = block_thread;
        blockers[i].done = ignore_result;
        assert_int_equal(pool_submit(f->shards->handshakes, &blockers[i]), 0);
    }
    wait_for(&blocked_n, cpu_count());
}

static void release_pool(void)
{
    for (unsigned i = 0; i <= cpu_count(); i++)
        (void)sem_post(&permits);
}

static int teardown_busy(void **state)
{
    release_pool();
    teardown(state);
    free(blockers);
    return 0;
}

#define TEST_BUSY(name)                                                        \
    cmocka_unit_test_setup_teardown(name, setup, teardown_busy)

static void await_queued_jobs(struct fixture *f, size_t n)
{
    const struct connection_tls *port = &f->port;
    struct bytes caller = bytes_of(&port, sizeof(const void *));

    for (int ms = 0; pool_waiting(f->shards->handshakes, caller) != n; ms++) {
        assert_true(ms < WAIT_MS);
        usleep(1000);
    }
}

static void send_hello(struct fixture *f)
{
    client_open(f, false);
    assert_int_equal(SSL_do_handshake(f->client.ssl), -1);
    client_send(&f->client);
}

static void test_begun_handshake_goes_first(void **state)
{
    struct fixture *f = *state;

    connect_client(f, false);
    block_pool(f);
    say(&f->client, "e1");
    await_queued_jobs(f, 1);
    (void)sem_post(&permits);
    expect(&f->client, "h1:1");
}

static void test_queued_hello_has_no_timeout(void **state)
{
    struct fixture *f = *state;
    struct pollfd client = {.events = POLLIN};

    f->port.wait_ms = SHORT_TIMEOUT_MS;
    block_pool(f);
    send_hello(f);
    await_queued_jobs(f, 1);
    client.fd = f->client.fd;
    assert_int_equal(poll(&client, 1, SHORT_TIMEOUT_MS + 200), 0);
    assert_true(shards_handshake_wait_ns(f->shards) > 0);
    release_pool();
    assert_true(client_receive(&f->client));
    /* The timeout applies again after the reply. */
    assert_false(client_receive(&f->client));
}

/* A TCP server sees only the end of the input. Closing a socketpair would report a hang-up. */
static void leave_as_with_tcp(const struct client *client)
{
    assert_int_equal(shutdown(client->fd, SHUT_WR), 0);
}

static void test_hello_of_a_closed_connection_is_dropped(void **state)
{
    struct fixture *f = *state;

    block_pool(f);
    send_hello(f);
    await_queued_jobs(f, 1);
    leave_as_with_tcp(&f->client);
    await_queued_jobs(f, 0);
}

/* The server lacks the group of the client's key share, so it asks for a second hello. That
 * one is left unsent. */
static void prepare_second_hello(struct fixture *f)
{
    assert_int_equal(SSL_CTX_set1_groups_list(f->ctx, "X448:P-256"), 1);
    send_hello(f);
    assert_true(client_receive(&f->client));
    assert_int_equal(SSL_do_handshake(f->client.ssl), -1);
    assert_true(BIO_pending(SSL_get_wbio(f->client.ssl)) > 0);
}

/* The pool reports the wait of the first job that is not urgent, and the hello is its only job. */
static void test_second_hello_waits_its_turn(void **state)
{
    struct fixture *f = *state;

    prepare_second_hello(f);
    block_pool(f);
    (void)sem_post(&permits);
    wait_for(&blocked_n, cpu_count() + 1);
    client_send(&f->client);
    await_queued_jobs(f, 1);
    assert_true(shards_handshake_wait_ns(f->shards) > 0);
    release_pool();
    client_shake_hands(&f->client);
}

static void test_queued_second_hello_has_no_timeout(void **state)
{
    struct fixture *f = *state;
    struct pollfd client = {.events = POLLIN};

    f->port.wait_ms = SHORT_TIMEOUT_MS;
    prepare_second_hello(f);
    block_pool(f);
    client_send(&f->client);
    await_queued_jobs(f, 1);
    client.fd = f->client.fd;
    assert_int_equal(poll(&client, 1, 2 * SHORT_TIMEOUT_MS + 200), 0);
    release_pool();
    client_shake_hands(&f->client);
    /* The timeout applies again after the reply. */
    assert_false(client_receive(&f->client));
}

static void test_second_hello_of_a_closed_connection_is_dropped(void **state)
{
    struct fixture *f = *state;

    prepare_second_hello(f);
    block_pool(f);
    client_send(&f->client);
    await_queued_jobs(f, 1);
    leave_as_with_tcp(&f->client);
    await_queued_jobs(f, 0);
}

static void test_long_queue_stops_only_its_port(void **state)
{
    enum { CLIENTS = 300 };
    struct fixture *f = *state;
    struct connection_tls other_port = f->port;
    struct client clients[CLIENTS];

    block_pool(f);
    assert_false(shards_have_handshake_backlog(f->shards, &f->port));
    for (int i = 0; i < CLIENTS; i++) {
        send_hello(f);
        clients[i] = f->client;
    }
    f->client.ssl = NULL;
    await_queued_jobs(f, CLIENTS);
    assert_true(shards_have_handshake_backlog(f->shards, &f->port));
    assert_false(shards_have_handshake_backlog(f->shards, &other_port));
    release_pool();
    for (int i = 0; i < CLIENTS; i++) {
        assert_true(client_receive(&clients[i]));
        client_close(&clients[i]);
    }
}

#define MANY 200

/* Some have gone before a thread is done with them, all others are there when
 * the shards end. */
static void test_close_meanwhile(void **state)
{
    struct fixture *f = *state;
    struct client clients[MANY];

    for (int i = 0; i < MANY; i++) {
        client_open(f, false);
        clients[i] = f->client;
        assert_int_equal(SSL_do_handshake(clients[i].ssl), -1);
    }
    for (int i = 0; i < MANY; i++)
        client_send(&clients[i]);
    for (int i = 0; i < MANY; i += 2)
        client_close(&clients[i]);
    shards_close(f->shards);
    f->shards = NULL;
    for (int i = 0; i < MANY; i++)
        client_close(&clients[i]);
    f->client.ssl = NULL;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_echo),
        TEST(test_echo_of_tls12),
        TEST(test_single_bytes),
        TEST(test_cut_record),
        TEST(test_large),
        TEST(test_large_unread),
        TEST(test_finish),
        TEST(test_end),
        TEST(test_damage),
        TEST(test_name),
        TEST(test_no_longer_trusted),
        TEST(test_refused),
        TEST(test_plain),
        TEST(test_silent),
        TEST_BUSY(test_begun_handshake_goes_first),
        TEST_BUSY(test_queued_hello_has_no_timeout),
        TEST_BUSY(test_hello_of_a_closed_connection_is_dropped),
        TEST_BUSY(test_second_hello_waits_its_turn),
        TEST_BUSY(test_queued_second_hello_has_no_timeout),
        TEST_BUSY(test_second_hello_of_a_closed_connection_is_dropped),
        TEST_BUSY(test_long_queue_stops_only_its_port),
        TEST(test_close_meanwhile),
    };

    log_set_level(LOG_FATAL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
