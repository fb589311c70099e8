/* Both ends of a TLS connection in memory, with certificates made for it, for
 * the tests of the tls module. */
#ifndef CHORAD_TESTS_TLS_FIXTURE_H
#define CHORAD_TESTS_TLS_FIXTURE_H

#include "chorad/tls.h"

/* All tests play at this time, in 2027. */
#define FIXTURE_NOW INT64_C(1800000000)
#define FIXTURE_DAY INT64_C(86400)

struct tls_fixture {
    char dir[64];
    struct tls_pair ca;
    struct arena paths;
};

/* Makes a directory, and in it ca.pem, server.pem for localhost and 127.0.0.1,
 * client.pem with the common name "alice", and server.key and client.key. */
void tls_fixture_open(struct tls_fixture *f);
void tls_fixture_close(struct tls_fixture *f);

/* The files of the test that runs, when it is made by TLS_TEST. */
extern struct tls_fixture tls_files;
int tls_files_open(void **state);
int tls_files_close(void **state);
#define TLS_TEST(test)                                                         \
    cmocka_unit_test_setup_teardown(test, tls_files_open, tls_files_close)

/* A file's path there; lives with the fixture. */
const char *tls_fixture_path(struct tls_fixture *f, const char *name);
void tls_fixture_write(struct tls_fixture *f, const char *name,
                       const void *data, size_t len);
/* Makes <name>.pem and <name>.key, signed by `ca`, or by itself for NULL. */
void tls_fixture_issue(struct tls_fixture *f, const char *name,
                       const struct tls_request *request,
                       const struct tls_pair *ca);
/* What most certificates have: valid from yesterday on, for 90 days. */
struct tls_request tls_fixture_request(const char *common_name, unsigned uses);

/* A listener that shows server.pem and wants certificates of the CA, and a
 * caller that shows <name>.pem, or nothing for NULL. */
struct tls_settings tls_fixture_server(struct tls_fixture *f);
struct tls_settings tls_fixture_client(struct tls_fixture *f, const char *name);
/* Fails the test where the settings aren't fine. */
struct tls *tls_fixture_tls(const struct tls_settings *settings);

/* One end: what it was sent and hasn't read yet. */
struct tls_end {
    struct tls_session *session;
    struct buf in;
    int err; /* of its handshake, or of its last tls_read */
    struct buf got;
};

struct tls_wire {
    struct tls_end server;
    struct tls_end client;
};

/* Connects both, to `host`; neither has said anything yet. */
void tls_wire_open(struct tls_wire *wire, struct tls *server,
                   struct tls *client, const char *host);
/* The same at another time than FIXTURE_NOW. */
void tls_wire_open_at(struct tls_wire *wire, struct tls *server,
                      struct tls *client, const char *host, int64_t now_s);
void tls_wire_close(struct tls_wire *wire);
/* Both go on until neither has anything to say: through the handshake, and then
 * reading what there is. */
void tls_wire_play(struct tls_wire *wire);
/* Opens, plays, and fails the test unless both are content. */
void tls_wire_connect(struct tls_wire *wire, struct tls *server,
                      struct tls *client, const char *host);
void tls_end_write(struct tls_end *end, const char *text);

/* A call that the listener refuses: its reason and the caller's. Either may be
 * NULL, where it doesn't matter. */
void tls_assert_refused(const struct tls_settings *server,
                        const struct tls_settings *client, const char *host,
                        const char *server_reason, const char *client_reason);

#endif
