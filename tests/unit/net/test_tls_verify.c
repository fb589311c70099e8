/* Which certificates are accepted: chains, dates, uses, allowed names. */
#include "tls_fixture.h"

#include "net/tls/internal.h"

#include "chorad/base/file.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include <cmocka.h>

#define UNTRUSTED "tls: failed to verify certificate: x509: "

static void assert_refused(const char *name, const char *server_reason,
                           const char *client_reason)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, name);

    tls_assert_refused(&server, &client, "localhost", server_reason,
                       client_reason);
    client.max_version = "TLS1.2";
    if (name != NULL)
        tls_assert_refused(&server, &client, "localhost", server_reason,
                           client_reason);
}

/* Whether the listener takes the caller's certificate. */
static bool is_let_in(const struct tls_settings *server, const char *name)
{
    struct tls_settings client = tls_fixture_client(&tls_files, name);
    struct tls *listener = tls_fixture_tls(server);
    struct tls *caller = tls_fixture_tls(&client);
    struct tls_wire wire;
    bool good;

    tls_wire_open(&wire, listener, caller, "localhost");
    tls_wire_play(&wire);
    good = wire.server.err == 0;
    tls_wire_close(&wire);
    tls_close(listener);
    tls_close(caller);
    return good;
}

static struct tls_list list_of(char **items, size_t n)
{
    return (struct tls_list){items, n};
}

/* ---- callers ------------------------------------------------------------- */

static void a_certificate_is_demanded(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, NULL);

    (void)state;
    assert_refused(NULL, "tls: client didn't provide a certificate",
                   "remote error: tls: certificate required");
    client.max_version = "TLS1.2";
    tls_assert_refused(&server, &client, "localhost",
                       "tls: client didn't provide a certificate",
                       "remote error: tls: handshake failure");
    /* The authorities alone demand one, too. */
    server.client_cert_auth = false;
    assert_false(is_let_in(&server, NULL));
    server.trusted_ca_file = NULL;
    assert_true(is_let_in(&server, NULL));
    /* The system's authorities don't know them. */
    server.client_cert_auth = true;
    assert_false(is_let_in(&server, "client"));
}

static void others_authorities_count_for_nothing(void **state)
{
    struct tls_request ca = tls_fixture_request("the CA", TLS_USE_CA);
    struct tls_request request = tls_fixture_request("eve", TLS_USE_CLIENT);
    struct tls_pair other = {0};

    (void)state;
    assert_int_equal(tls_issue(&ca, NULL, &other, NULL), 0);
    tls_fixture_issue(&tls_files, "eve", &request, &other);
    assert_refused("eve", UNTRUSTED "certificate signed by unknown authority",
                   "remote error: tls: unknown certificate authority");
    tls_fixture_issue(&tls_files, "eve", &request, NULL);
    assert_refused("eve", UNTRUSTED "certificate signed by unknown authority",
                   "remote error: tls: unknown certificate authority");
    tls_pair_close(&other);
}

static void dates_count(void **state)
{
    struct tls_request request = tls_fixture_request("old", TLS_USE_CLIENT);

    (void)state;
    request.until_s = FIXTURE_NOW - 1;
    tls_fixture_issue(&tls_files, "old", &request, &tls_files.ca);
    assert_refused("old",
                   UNTRUSTED "certificate has expired or is not yet valid: "
                             "current time 2027-01-15T08:00:00Z is after "
                             "2027-01-15T07:59:59Z",
                   "remote error: tls: expired certificate");
    request.from_s = FIXTURE_NOW + 1;
    request.until_s = FIXTURE_NOW + 2;
    tls_fixture_issue(&tls_files, "new", &request, &tls_files.ca);
    assert_refused("new",
                   UNTRUSTED "certificate has expired or is not yet valid: "
                             "current time 2027-01-15T08:00:00Z is before "
                             "2027-01-15T08:00:01Z",
                   "remote error: tls: expired certificate");
}

static bool is_accepted_at(struct tls *listener, const char *name,
                           int64_t now_s)
{
    struct tls_settings settings = tls_fixture_client(&tls_files, name);
    struct tls *caller;
    struct tls_wire wire;
    bool is_accepted;

    settings.skip_server_verify = true;
    caller = tls_fixture_tls(&settings);
    tls_wire_open_at(&wire, listener, caller, "localhost", now_s);
    tls_wire_play(&wire);
    is_accepted = wire.server.err == 0;
    tls_wire_close(&wire);
    tls_close(caller);
    return is_accepted;
}

/* The certificate "long" outlasts its CA. */
static void a_remembered_certificate_still_has_dates(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_request ca = tls_fixture_request("the CA", TLS_USE_CA);
    struct tls_request request = tls_fixture_request("bob", TLS_USE_CLIENT);
    struct tls_pair issuer = {0};
    struct tls *listener;

    (void)state;
    assert_int_equal(tls_issue(&ca, NULL, &issuer, NULL), 0);
    tls_fixture_write(&tls_files, "ca.pem", issuer.cert.data, issuer.cert.len);
    request.from_s = FIXTURE_NOW - 10;
    request.until_s = FIXTURE_NOW + 10;
    tls_fixture_issue(&tls_files, "short", &request, &issuer);
    request.until_s = ca.until_s + FIXTURE_DAY;
    tls_fixture_issue(&tls_files, "long", &request, &issuer);
    listener = tls_fixture_tls(&server);
    assert_true(is_accepted_at(listener, "short", FIXTURE_NOW));
    assert_true(is_accepted_at(listener, "short", FIXTURE_NOW + 9));
    assert_false(is_accepted_at(listener, "short", FIXTURE_NOW + 11));
    assert_false(is_accepted_at(listener, "short", FIXTURE_NOW - 11));
    assert_true(is_accepted_at(listener, "long", FIXTURE_NOW));
    assert_false(is_accepted_at(listener, "long", ca.until_s + 1));
    tls_close(listener);
    tls_pair_close(&issuer);
}

/* Both certificates have the same subject and the same issuer's name. */
static void a_remembered_certificate_admits_no_other(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_request ca = tls_fixture_request("the CA", TLS_USE_CA);
    struct tls_request request = tls_fixture_request("alice", TLS_USE_CLIENT);
    struct tls *listener = tls_fixture_tls(&server);
    struct tls_pair other = {0};
    bool changed;

    (void)state;
    assert_int_equal(tls_issue(&ca, NULL, &other, NULL), 0);
    tls_fixture_issue(&tls_files, "eve", &request, &other);
    assert_true(is_accepted_at(listener, "client", FIXTURE_NOW));
    assert_false(is_accepted_at(listener, "eve", FIXTURE_NOW));
    tls_fixture_write(&tls_files, "ca.pem", other.cert.data, other.cert.len);
    assert_int_equal(tls_reload(listener, FIXTURE_NOW, &changed, NULL), 0);
    assert_false(is_accepted_at(listener, "client", FIXTURE_NOW));
    assert_true(is_accepted_at(listener, "eve", FIXTURE_NOW));
    tls_close(listener);
    tls_pair_close(&other);
}

static void uses_count(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_request request = tls_fixture_request("x", TLS_USE_SERVER);

    (void)state;
    tls_fixture_issue(&tls_files, "x", &request, &tls_files.ca);
    assert_refused("x",
                   UNTRUSTED "certificate specifies an incompatible key usage",
                   "remote error: tls: bad certificate");
    request.uses = TLS_USE_SERVER | TLS_USE_CLIENT;
    tls_fixture_issue(&tls_files, "x", &request, &tls_files.ca);
    assert_true(is_let_in(&server, "x"));
    request.uses = 0;
    tls_fixture_issue(&tls_files, "x", &request, &tls_files.ca);
    assert_true(is_let_in(&server, "x"));
}

/* Its own certificate, and what leads to the CA behind it. */
static void chain_up(const char *name, const struct tls_pair *above)
{
    struct buf chain = {0};
    char file[32];

    (void)snprintf(file, sizeof(file), "%s.pem", name);
    assert_int_equal(
        file_read(tls_fixture_path(&tls_files, file), 1 << 16, &chain, NULL),
        0);
    buf_append(&chain, above->cert.data, above->cert.len);
    tls_fixture_write(&tls_files, file, chain.data, chain.len);
    buf_close(&chain);
}

static void intermediates_have_to_be_shown(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_request middle = tls_fixture_request("middle", TLS_USE_CA);
    struct tls_request request = tls_fixture_request("bob", TLS_USE_CLIENT);
    struct tls_pair between = {0};

    (void)state;
    assert_int_equal(tls_issue(&middle, &tls_files.ca, &between, NULL), 0);
    tls_fixture_issue(&tls_files, "bob", &request, &between);
    assert_refused("bob", UNTRUSTED "certificate signed by unknown authority",
                   "remote error: tls: unknown certificate authority");
    chain_up("bob", &between);
    assert_true(is_let_in(&server, "bob"));
    /* An intermediate can be trusted by itself. */
    tls_fixture_write(&tls_files, "middle.pem", between.cert.data,
                      between.cert.len);
    server.trusted_ca_file = tls_fixture_path(&tls_files, "middle.pem");
    assert_true(is_let_in(&server, "bob"));
    assert_false(is_let_in(&server, "client"));
    /* One that is no authority signs nothing. */
    tls_pair_close(&between);
    middle.uses = TLS_USE_CLIENT;
    assert_int_equal(tls_issue(&middle, &tls_files.ca, &between, NULL), 0);
    tls_fixture_issue(&tls_files, "bob", &request, &between);
    chain_up("bob", &between);
    assert_refused("bob", UNTRUSTED "certificate signed by unknown authority",
                   "remote error: tls: unknown certificate authority");
    tls_pair_close(&between);
}

static void only_some_are_allowed(void **state)
{
    char *names[] = {(char[]){"bob"}, (char[]){"carol.example"}};
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "carol");
    struct tls_request request = tls_fixture_request("carol", TLS_USE_CLIENT);

    (void)state;
    request.hosts = list_of((char *[]){(char[]){"*.example"}}, 1);
    tls_fixture_issue(&tls_files, "carol", &request, &tls_files.ca);
    server.allowed_cns = list_of(names, 2);
    tls_assert_refused(&server, &client, "localhost",
                       "client certificate authentication failed",
                       "remote error: tls: bad certificate");
    request.common_name = "bob";
    tls_fixture_issue(&tls_files, "bob", &request, &tls_files.ca);
    assert_true(is_let_in(&server, "bob"));
    server.allowed_cns.n = 0;
    server.allowed_hostnames = list_of(names, 2);
    assert_true(is_let_in(&server, "carol"));
    /* A common name is no host. */
    request.hosts.n = 0;
    tls_fixture_issue(&tls_files, "bob", &request, &tls_files.ca);
    assert_false(is_let_in(&server, "bob"));
}

static void add_dns_name(X509 *cert, const char *name, int len)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    GENERAL_NAME *one = GENERAL_NAME_new();
    ASN1_IA5STRING *text = ASN1_IA5STRING_new();

    assert_int_equal(ASN1_STRING_set(text, name, len), 1);
    GENERAL_NAME_set0_value(one, GEN_DNS, text);
    assert_int_equal(sk_GENERAL_NAME_push(names, one), 1);
    assert_int_equal(X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0,
                                       X509V3_ADD_REPLACE),
                     1);
    GENERAL_NAMES_free(names);
}

/* "root\0x" isn't root. */
static void zero_bytes_in_names_are_refused(void **state)
{
    struct tls_request request = tls_fixture_request("root", TLS_USE_CLIENT);
    struct tls_pair pair = {0};
    struct tls_identity *identity;
    X509_NAME *name;
    X509 *cert;
    BIO *bio;

    (void)state;
    assert_int_equal(tls_issue(&request, NULL, &pair, NULL), 0);
    bio = BIO_new_mem_buf(pair.cert.data, (int)pair.cert.len);
    cert = PEM_read_bio_X509(bio, NULL, NULL, NULL);
    name = X509_get_subject_name(cert);
    assert_int_equal(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
                                                (const uint8_t *)"root\0x", 6,
                                                -1, 0),
                     1);
    assert_null(identity_new(cert));
    /* The last one counts, as in Go. */
    assert_int_equal(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
                                                (const uint8_t *)"last", -1, -1,
                                                0),
                     1);
    identity = identity_new(cert);
    assert_string_equal(identity->common_name, "last");
    identity_free(identity);
    add_dns_name(cert, "localhost\0x", 11);
    assert_null(identity_new(cert));
    add_dns_name(cert, "localhost", 9);
    identity = identity_new(cert);
    assert_string_equal(identity->dns_names.items[0], "localhost");
    identity_free(identity);
    X509_free(cert);
    BIO_free(bio);
    tls_pair_close(&pair);
}

/* ---- servers ------------------------------------------------------------- */

static void servers_are_checked_by_name(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls_request request = tls_fixture_request("etcd1", TLS_USE_SERVER);
    char *allowed[] = {(char[]){"another"}};

    (void)state;
    tls_assert_refused(&server, &client, "example.com",
                       "remote error: tls: bad certificate",
                       UNTRUSTED "certificate is valid for localhost, not "
                                 "example.com");
    tls_assert_refused(
        &server, &client, "10.0.0.1", "remote error: tls: bad certificate",
        UNTRUSTED "certificate is valid for 127.0.0.1, not 10.0.0.1");
    client.allowed_cns = list_of(allowed, 1);
    tls_assert_refused(&server, &client, "127.0.0.1",
                       "remote error: tls: bad certificate",
                       "client certificate authentication failed");
    client.allowed_cns.n = 0;
    tls_fixture_issue(&tls_files, "server", &request, &tls_files.ca);
    tls_assert_refused(&server, &client, "127.0.0.1",
                       "remote error: tls: bad certificate",
                       UNTRUSTED "cannot validate certificate for 127.0.0.1 "
                                 "because it doesn't contain any IP SANs");
    tls_assert_refused(&server, &client, "etcd1",
                       "remote error: tls: bad certificate",
                       UNTRUSTED "certificate relies on legacy Common Name "
                                 "field, use SANs instead");
    tls_assert_refused(&server, &client, "etcd2",
                       "remote error: tls: bad certificate",
                       UNTRUSTED "certificate is not valid for any names, but "
                                 "wanted to match etcd2");
}

static void servers_are_checked_by_authority(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls_request request = tls_fixture_request("x", TLS_USE_SERVER);
    struct tls *listener;
    struct tls *caller;
    struct tls_wire wire;

    (void)state;
    request.hosts = list_of((char *[]){(char[]){"localhost"}}, 1);
    tls_fixture_issue(&tls_files, "server", &request, NULL);
    tls_assert_refused(&server, &client, "localhost",
                       "remote error: tls: bad certificate",
                       UNTRUSTED "certificate signed by unknown authority");
    client.skip_server_verify = true;
    listener = tls_fixture_tls(&server);
    caller = tls_fixture_tls(&client);
    tls_wire_connect(&wire, listener, caller, "anything");
    /* Nothing is proved by that. */
    assert_null(tls_identity(wire.client.session));
    assert_non_null(tls_identity(wire.server.session));
    tls_wire_close(&wire);
    tls_close(listener);
    tls_close(caller);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TLS_TEST(a_certificate_is_demanded),
        TLS_TEST(others_authorities_count_for_nothing),
        TLS_TEST(dates_count),
        TLS_TEST(a_remembered_certificate_still_has_dates),
        TLS_TEST(a_remembered_certificate_admits_no_other),
        TLS_TEST(uses_count),
        TLS_TEST(intermediates_have_to_be_shown),
        TLS_TEST(only_some_are_allowed),
        TLS_TEST(zero_bytes_in_names_are_refused),
        TLS_TEST(servers_are_checked_by_name),
        TLS_TEST(servers_are_checked_by_authority),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
