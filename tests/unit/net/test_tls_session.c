/* Sessions: handshakes, data in both directions, protocols, versions, tickets,
 * and what is refused about the bytes themselves. */
#include "tls_fixture.h"

#include "net/tls/internal.h"

#include "chorad/base/check.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include <cmocka.h>

/* Connects the two, and closes what they are made of. */
static void connect_with(struct tls_wire *wire,
                         const struct tls_settings *server_settings,
                         const struct tls_settings *client_settings)
{
    struct tls *server = tls_fixture_tls(server_settings);
    struct tls *client = tls_fixture_tls(client_settings);

    tls_wire_connect(wire, server, client, "localhost");
    tls_close(server);
    tls_close(client);
}

static void assert_got(const struct tls_end *end, const char *want)
{
    assert_int_equal(end->got.len, strlen(want));
    assert_memory_equal(end->got.data, want, end->got.len);
}

/* ---- data ---------------------------------------------------------------- */

static void both_say_something(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls_wire wire;

    (void)state;
    connect_with(&wire, &server, &client);
    tls_end_write(&wire.client, "a question");
    tls_wire_play(&wire);
    assert_got(&wire.server, "a question");
    tls_end_write(&wire.server, "an answer");
    tls_finish(wire.server.session);
    tls_wire_play(&wire);
    assert_got(&wire.client, "an answer");
    assert_true(tls_is_ended(wire.client.session));
    assert_false(tls_is_ended(wire.server.session));
    assert_string_equal(tls_server_name(wire.server.session), "localhost");
    assert_string_equal(tls_identity(wire.server.session)->common_name,
                        "alice");
    assert_string_equal(tls_identity(wire.client.session)->common_name,
                        "server");
    assert_null(tls_reason(wire.server.session));
    tls_wire_close(&wire);
}

/* Dialing has a certificate of its own, and sends no address as a name. */
static void calls_show_their_own_certificate(void **state)
{
    struct tls_settings settings = tls_fixture_server(&tls_files);
    struct tls_wire wire;
    struct tls *tls;

    (void)state;
    settings.client_cert_file = tls_fixture_path(&tls_files, "client.pem");
    settings.client_key_file = tls_fixture_path(&tls_files, "client.key");
    tls = tls_fixture_tls(&settings);
    tls_wire_connect(&wire, tls, tls, "127.0.0.1");
    assert_string_equal(tls_identity(wire.server.session)->common_name,
                        "alice");
    assert_null(tls_server_name(wire.server.session));
    tls_wire_close(&wire);
    tls_close(tls);
}

/* Data that comes with the end of the handshake isn't lost, nor is what comes
 * byte by byte. */
static void bytes_come_in_any_portions(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls *listener = tls_fixture_tls(&server);
    struct tls *caller = tls_fixture_tls(&client);
    struct tls_wire wire;
    struct tls_end *end = &wire.server;
    struct bytes none = {0};

    (void)state;
    tls_wire_open(&wire, listener, caller, "localhost");
    assert_int_equal(tls_handshake(wire.client.session, &none), ERR_AGAIN);
    assert_true(tls_is_first_byte(end->in.data[0]));
    while (end->err == ERR_AGAIN || end->in.len > 0) {
        struct buf all = end->in;

        end->in = (struct buf){0};
        for (size_t i = 0; i < all.len; i++) {
            struct bytes one = bytes_of(all.data + i, 1);
            uint8_t byte;
            size_t len = 0;

            assert_false(end->err == ERR_INVALID);
            if (end->err == ERR_AGAIN)
                end->err = tls_handshake(end->session, &one);
            else
                assert_int_equal(tls_read(end->session, &one, &byte, 1, &len),
                                 0);
            assert_int_equal(one.len, 0);
            buf_append(&end->got, &byte, len);
        }
        buf_close(&all);
        if (wire.client.err == ERR_AGAIN) {
            struct bytes in = bytes_of(wire.client.in.data, wire.client.in.len);

            wire.client.err = tls_handshake(wire.client.session, &in);
            assert_int_equal(wire.client.err, 0);
            tls_end_write(&wire.client, "x");
        }
    }
    assert_got(end, "x");
    tls_wire_close(&wire);
    tls_close(listener);
    tls_close(caller);
}

static size_t count_records(const struct buf *in)
{
    size_t n = 0;

    assert_int_equal(tls_whole_records(bytes_of(in->data, in->len)), in->len);
    assert_int_equal(tls_whole_records(bytes_of(in->data, 4)), 0);
    for (size_t at = 0; at < in->len; n++) {
        size_t begin = at;

        at += 5 + ((size_t)in->data[at + 3] << 8 | in->data[at + 4]);
        assert_true(at <= in->len);
        assert_int_equal(tls_whole_records(bytes_of(in->data, at - 1)), begin);
    }
    return n;
}

/* 40,000 bytes in pieces of all sizes are three records. */
static void pieces_share_records(void **state)
{
    static const size_t sizes[] = {9, 0, 100, 16384, 9, 16384, 7000, 114};
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct iovec pieces[8];
    struct tls_wire wire;
    uint8_t data[40000];
    size_t at = 0;

    (void)state;
    connect_with(&wire, &server, &client);
    for (size_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)(i * 7 + i / 256);
    for (size_t i = 0; i < 8; i++) {
        pieces[i] = (struct iovec){data + at, sizes[i]};
        at += sizes[i];
    }
    assert_int_equal(at, sizeof(data));
    assert_int_equal(tls_write(wire.server.session, pieces, 8), 0);
    assert_int_equal(count_records(&wire.client.in), 3);
    tls_wire_play(&wire);
    assert_int_equal(wire.client.got.len, sizeof(data));
    assert_memory_equal(wire.client.got.data, data, sizeof(data));
    pieces[0] = (struct iovec){data, 33000};
    assert_int_equal(tls_write(wire.client.session, pieces, 1), 0);
    assert_int_equal(count_records(&wire.server.in), 3);
    tls_wire_play(&wire);
    assert_int_equal(wire.server.got.len, 33000);
    assert_memory_equal(wire.server.got.data, data, 33000);
    tls_wire_close(&wire);
}

/* ---- what isn't TLS ------------------------------------------------------ */

static void plain_http_gets_no_answer(void **state)
{
    static const char request[] = "GET / HTTP/1.1\r\n\r\n";
    struct tls_settings settings = tls_fixture_server(&tls_files);
    struct tls *tls = tls_fixture_tls(&settings);
    struct tls_session *session = tls_accept(tls, FIXTURE_NOW);
    struct bytes in = bytes_of(request, sizeof(request) - 1);

    (void)state;
    assert_false(tls_is_first_byte(in.data[0]));
    assert_int_equal(tls_handshake(session, &in), ERR_INVALID);
    assert_string_equal(tls_reason(session),
                        "tls: first record does not look like a TLS handshake");
    assert_int_equal(tls_handshake(session, &in), ERR_INVALID);
    tls_session_close(session);
    tls_close(tls);
}

static void changed_bytes_end_it(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls_wire wire;
    struct iovec piece = {(char[]){"x"}, 1};

    (void)state;
    connect_with(&wire, &server, &client);
    tls_end_write(&wire.client, "good");
    tls_end_write(&wire.client, "bad");
    wire.server.in.data[wire.server.in.len - 1] ^= 1;
    tls_wire_play(&wire);
    assert_got(&wire.server, "good");
    assert_int_equal(wire.server.err, ERR_INVALID);
    assert_string_equal(tls_reason(wire.server.session),
                        "local error: tls: bad record MAC");
    assert_string_equal(tls_reason(wire.client.session),
                        "remote error: tls: bad record MAC");
    assert_int_equal(tls_write(wire.server.session, &piece, 1), ERR_INVALID);
    tls_finish(wire.server.session);
    tls_wire_close(&wire);
}

/* A request for new keys is cheap to send, and expensive to follow. */
static void endless_new_keys_end_it(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls_wire wire;
    int asked = 0;

    (void)state;
    connect_with(&wire, &server, &client);
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 10; i++) {
            SSL *ssl = wire.client.session->ssl;

            assert_int_equal(SSL_key_update(ssl, SSL_KEY_UPDATE_NOT_REQUESTED),
                             1);
            assert_int_equal(SSL_do_handshake(ssl), 1);
        }
        tls_end_write(&wire.client, "x");
        tls_wire_play(&wire);
        assert_int_equal(wire.server.err, 0);
    }
    assert_got(&wire.server, "xxx");
    while (wire.server.err == 0 && asked++ < 100) {
        SSL *ssl = wire.client.session->ssl;

        assert_int_equal(SSL_key_update(ssl, SSL_KEY_UPDATE_NOT_REQUESTED), 1);
        assert_int_equal(SSL_do_handshake(ssl), 1);
        tls_wire_play(&wire);
    }
    assert_int_equal(asked, 17);
    assert_string_equal(tls_reason(wire.server.session),
                        "tls: too many non-advancing records");
    tls_wire_close(&wire);
}

/* OpenSSL's answers would pile up for a client that doesn't read. */
static void a_second_handshake_ends_it(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls_wire wire;
    SSL *ssl;

    (void)state;
    client.max_version = "TLS1.2";
    connect_with(&wire, &server, &client);
    ssl = wire.client.session->ssl;
    (void)SSL_clear_options(ssl, SSL_OP_NO_RENEGOTIATION);
    assert_int_equal(SSL_renegotiate(ssl), 1);
    assert_int_equal(SSL_do_handshake(ssl), -1);
    tls_wire_play(&wire);
    assert_int_equal(wire.server.err, ERR_INVALID);
    assert_string_equal(
        tls_reason(wire.server.session),
        "tls: received unexpected handshake message of type "
        "*tls.clientHelloMsg when waiting for *tls.helloRequestMsg");
    tls_wire_close(&wire);
}

static void an_end_in_the_handshake_is_one(void **state)
{
    static const uint8_t close_notify[] = {21, 3, 3, 0, 2, 1, 0};
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls *listener = tls_fixture_tls(&server);
    struct tls *caller;
    struct tls_wire wire;
    struct bytes in = {0};

    (void)state;
    client.max_version = "TLS1.2";
    caller = tls_fixture_tls(&client);
    tls_wire_open(&wire, listener, caller, "localhost");
    assert_int_equal(tls_handshake(wire.client.session, &in), ERR_AGAIN);
    in = bytes_of(wire.server.in.data, wire.server.in.len);
    assert_int_equal(tls_handshake(wire.server.session, &in), ERR_AGAIN);
    in = bytes_of(close_notify, sizeof(close_notify));
    assert_int_equal(tls_handshake(wire.server.session, &in), ERR_INVALID);
    assert_string_equal(tls_reason(wire.server.session), "EOF");
    tls_wire_close(&wire);
    tls_close(listener);
    tls_close(caller);
}

/* ---- threads ------------------------------------------------------------- */

#define THREADS_N 4
#define CALLS_N 25

struct caller {
    pthread_t thread;
    struct tls *server;
    struct tls *client;
    struct tls_wire last; /* goes on at another thread */
};

static void *call_again_and_again(void *arg)
{
    struct caller *caller = arg;

    for (int i = 0; i < CALLS_N; i++) {
        if (i > 0)
            tls_wire_close(&caller->last);
        tls_wire_open(&caller->last, caller->server, caller->client,
                      "localhost");
        tls_wire_play(&caller->last);
        CHECK(caller->last.server.err == 0 && caller->last.client.err == 0);
    }
    return NULL;
}

/* A session keeps the certificate that was in use when it began. */
static void files_change_while_callers_come(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls_request request = tls_fixture_request("new", TLS_USE_SERVER);
    struct tls *listener = tls_fixture_tls(&server);
    struct tls *caller = tls_fixture_tls(&client);
    struct caller callers[THREADS_N];

    (void)state;
    request.hosts = (struct tls_list){(char *[]){(char[]){"localhost"}}, 1};
    for (int i = 0; i < THREADS_N; i++) {
        callers[i] = (struct caller){.server = listener, .client = caller};
        assert_int_equal(pthread_create(&callers[i].thread, NULL,
                                        call_again_and_again, &callers[i]),
                         0);
    }
    for (int i = 0; i < 20; i++) {
        bool changed;

        tls_fixture_issue(&tls_files, "server", &request, &tls_files.ca);
        assert_int_equal(tls_reload(listener, FIXTURE_NOW, &changed, NULL), 0);
        assert_true(changed);
        assert_true(tls_expires_s(listener, TLS_CERT) > FIXTURE_NOW);
    }
    for (int i = 0; i < THREADS_N; i++)
        assert_int_equal(pthread_join(callers[i].thread, NULL), 0);
    tls_close(listener);
    tls_close(caller);
    for (int i = 0; i < THREADS_N; i++) {
        tls_end_write(&callers[i].last.client, "x");
        tls_wire_play(&callers[i].last);
        assert_got(&callers[i].last.server, "x");
        tls_wire_close(&callers[i].last);
    }
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TLS_TEST(both_say_something),
        TLS_TEST(calls_show_their_own_certificate),
        TLS_TEST(bytes_come_in_any_portions),
        TLS_TEST(pieces_share_records),
        TLS_TEST(plain_http_gets_no_answer),
        TLS_TEST(changed_bytes_end_it),
        TLS_TEST(endless_new_keys_end_it),
        TLS_TEST(a_second_handshake_ends_it),
        TLS_TEST(an_end_in_the_handshake_is_one),
        TLS_TEST(files_change_while_callers_come),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
