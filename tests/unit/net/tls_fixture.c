/* Both ends of a TLS connection in memory. */
#include "tls_fixture.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include <cmocka.h>

/* ---- files --------------------------------------------------------------- */

const char *tls_fixture_path(struct tls_fixture *f, const char *name)
{
    char path[128];
    int len = snprintf(path, sizeof(path), "%s/%s", f->dir, name);

    return arena_dup(&f->paths, path, (size_t)len + 1);
}

void tls_fixture_write(struct tls_fixture *f, const char *name,
                       const void *data, size_t len)
{
    CHECK(file_write_atomic(tls_fixture_path(f, name), data, len, 0600, NULL) ==
          0);
}

struct tls_request tls_fixture_request(const char *common_name, unsigned uses)
{
    return (struct tls_request){
        .common_name = common_name,
        .uses = uses,
        .from_s = FIXTURE_NOW - FIXTURE_DAY,
        .until_s = FIXTURE_NOW + 90 * FIXTURE_DAY,
    };
}

void tls_fixture_issue(struct tls_fixture *f, const char *name,
                       const struct tls_request *request,
                       const struct tls_pair *ca)
{
    struct tls_pair pair = {0};
    char file[64];

    assert_int_equal(tls_issue(request, ca, &pair, NULL), 0);
    (void)snprintf(file, sizeof(file), "%s.pem", name);
    tls_fixture_write(f, file, pair.cert.data, pair.cert.len);
    (void)snprintf(file, sizeof(file), "%s.key", name);
    tls_fixture_write(f, file, pair.key.data, pair.key.len);
    tls_pair_close(&pair);
}

void tls_fixture_open(struct tls_fixture *f)
{
    struct tls_request ca = tls_fixture_request("the CA", TLS_USE_CA);
    struct tls_request client = tls_fixture_request("alice", TLS_USE_CLIENT);
    struct tls_request server = tls_fixture_request("server", TLS_USE_SERVER);
    char *hosts[] = {(char[]){"localhost"}, (char[]){"127.0.0.1"}};

    *f = (struct tls_fixture){.dir = "/tmp/chorad-tls-XXXXXX"};
    log_set_level(LOG_ERROR);
    CHECK(mkdtemp(f->dir) != NULL);
    server.hosts = (struct tls_list){hosts, 2};
    assert_int_equal(tls_issue(&ca, NULL, &f->ca, NULL), 0);
    tls_fixture_write(f, "ca.pem", f->ca.cert.data, f->ca.cert.len);
    tls_fixture_issue(f, "server", &server, &f->ca);
    tls_fixture_issue(f, "client", &client, &f->ca);
}

void tls_fixture_close(struct tls_fixture *f)
{
    tls_pair_close(&f->ca);
    arena_close(&f->paths);
    (void)file_remove_tree(f->dir, NULL);
}

struct tls_fixture tls_files;

int tls_files_open(void **state)
{
    (void)state;
    tls_fixture_open(&tls_files);
    return 0;
}

int tls_files_close(void **state)
{
    (void)state;
    tls_fixture_close(&tls_files);
    return 0;
}

/* ---- settings ------------------------------------------------------------ */

struct tls_settings tls_fixture_server(struct tls_fixture *f)
{
    return (struct tls_settings){
        .cert_file = tls_fixture_path(f, "server.pem"),
        .key_file = tls_fixture_path(f, "server.key"),
        .trusted_ca_file = tls_fixture_path(f, "ca.pem"),
        .client_cert_auth = true,
        .http2 = true,
    };
}

struct tls_settings tls_fixture_client(struct tls_fixture *f, const char *name)
{
    struct tls_settings settings = {
        .trusted_ca_file = tls_fixture_path(f, "ca.pem"),
        .client_only = true,
    };
    char file[64];

    if (name != NULL) {
        (void)snprintf(file, sizeof(file), "%s.pem", name);
        settings.cert_file = tls_fixture_path(f, file);
        (void)snprintf(file, sizeof(file), "%s.key", name);
        settings.key_file = tls_fixture_path(f, file);
    }
    return settings;
}

struct tls *tls_fixture_tls(const struct tls_settings *settings)
{
    struct errmsg msg = {""};
    struct tls *tls = NULL;

    if (tls_open(settings, FIXTURE_NOW, &tls, &msg) < 0)
        fail_msg("tls_open: %s", msg.text);
    return tls;
}

/* ---- the wire ------------------------------------------------------------ */

static void put_into(void *arg, struct bytes ciphertext)
{
    buf_append(arg, ciphertext.data, ciphertext.len);
}

void tls_wire_open(struct tls_wire *wire, struct tls *server,
                   struct tls *client, const char *host)
{
    tls_wire_open_at(wire, server, client, host, FIXTURE_NOW);
}

void tls_wire_open_at(struct tls_wire *wire, struct tls *server,
                      struct tls *client, const char *host, int64_t now_s)
{
    *wire = (struct tls_wire){0};
    wire->server.session = tls_accept(server, now_s);
    wire->client.session = tls_connect(client, host, now_s);
    wire->server.err = wire->client.err = ERR_AGAIN;
    tls_output(wire->server.session, put_into, &wire->client.in);
    tls_output(wire->client.session, put_into, &wire->server.in);
}

static void end_close(struct tls_end *end)
{
    tls_session_close(end->session);
    buf_close(&end->in);
    buf_close(&end->got);
}

void tls_wire_close(struct tls_wire *wire)
{
    end_close(&wire->server);
    end_close(&wire->client);
}

/* As a connection does it: the handshake, and what is left over is data. */
static void end_turn(struct tls_end *end)
{
    struct bytes in = bytes_of(end->in.data, end->in.len);
    size_t len = 1;

    if (end->err == ERR_AGAIN)
        end->err = tls_handshake(end->session, &in);
    while (end->err == 0 && len > 0) {
        uint8_t *to = buf_reserve(&end->got, 1000);

        end->err = tls_read(end->session, &in, to, 1000, &len);
        end->got.len += len;
        assert_true(end->err == 0 || len == 0);
    }
    if (end->err == 0 && !tls_is_ended(end->session))
        assert_int_equal(in.len, 0);
    end->in.len = 0;
}

void tls_wire_play(struct tls_wire *wire)
{
    do {
        end_turn(&wire->client);
        end_turn(&wire->server);
    } while (wire->client.in.len > 0 || wire->server.in.len > 0);
}

void tls_wire_connect(struct tls_wire *wire, struct tls *server,
                      struct tls *client, const char *host)
{
    tls_wire_open(wire, server, client, host);
    tls_wire_play(wire);
    if (wire->server.err != 0 || wire->client.err != 0)
        fail_msg("server: %s; client: %s", tls_reason(wire->server.session),
                 tls_reason(wire->client.session));
}

void tls_end_write(struct tls_end *end, const char *text)
{
    struct iovec piece = {(void *)(uintptr_t)text, strlen(text)};

    assert_int_equal(tls_write(end->session, &piece, 1), 0);
}

static void assert_reason(const struct tls_end *end, const char *want)
{
    const char *reason = tls_reason(end->session);

    if (want == NULL)
        return;
    assert_int_equal(end->err, ERR_INVALID);
    assert_non_null(reason);
    assert_string_equal(reason, want);
}

void tls_assert_refused(const struct tls_settings *server,
                        const struct tls_settings *client, const char *host,
                        const char *server_reason, const char *client_reason)
{
    struct tls *listener = tls_fixture_tls(server);
    struct tls *caller = tls_fixture_tls(client);
    struct tls_wire wire;

    tls_wire_open(&wire, listener, caller, host);
    /* Sessions go on without them. */
    tls_close(listener);
    tls_close(caller);
    tls_wire_play(&wire);
    assert_reason(&wire.server, server_reason);
    assert_reason(&wire.client, client_reason);
    tls_wire_close(&wire);
}
