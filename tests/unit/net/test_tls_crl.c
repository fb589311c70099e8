/* Revocation lists, and open sessions that are checked again. */
#include "tls_fixture.h"

#include "net/tls/internal.h"

#include "chorad/base/file.h"

#include <openssl/pem.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include <cmocka.h>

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

/* ---- revocation ---------------------------------------------------------- */

static X509 *read_cert(const char *name)
{
    FILE *file = fopen(tls_fixture_path(&tls_files, name), "r");
    X509 *cert = PEM_read_X509(file, NULL, NULL, NULL);

    (void)fclose(file);
    assert_non_null(cert);
    return cert;
}

/* A list of `issuer` with the certificate in `revoked` on it; NULL: an empty
 * one. */
static X509_CRL *make_crl(const struct tls_pair *issuer, const char *revoked)
{
    X509_CRL *crl = X509_CRL_new();
    ASN1_TIME *time = ASN1_TIME_set(NULL, (time_t)(FIXTURE_NOW - 2000));
    struct pair pair;

    assert_int_equal(
        pair_parse(
            &pair,
            (struct pem_file){"",
                              bytes_of(issuer->cert.data, issuer->cert.len)},
            (struct pem_file){"", bytes_of(issuer->key.data, issuer->key.len)},
            NULL),
        0);
    assert_int_equal(X509_CRL_set_version(crl, 1), 1);
    assert_int_equal(
        X509_CRL_set_issuer_name(crl, X509_get_subject_name(pair.cert)), 1);
    assert_int_equal(X509_CRL_set1_lastUpdate(crl, time), 1);
    assert_non_null(ASN1_TIME_set(time, (time_t)(FIXTURE_NOW - 1000)));
    /* Overdue, but still in force. */
    assert_int_equal(X509_CRL_set1_nextUpdate(crl, time), 1);
    if (revoked != NULL) {
        X509_REVOKED *entry = X509_REVOKED_new();
        X509 *cert = read_cert(revoked);

        assert_int_equal(
            X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(cert)),
            1);
        assert_int_equal(X509_REVOKED_set_revocationDate(entry, time), 1);
        assert_int_equal(X509_CRL_add0_revoked(crl, entry), 1);
        X509_free(cert);
    }
    assert_true(X509_CRL_sign(crl, pair.key, EVP_sha256()) > 0);
    ASN1_TIME_free(time);
    pair_close(&pair);
    return crl;
}

static void write_crls(const char *name, bool pem, X509_CRL **crls, size_t n)
{
    FILE *file = fopen(tls_fixture_path(&tls_files, name), "w");

    for (size_t i = 0; i < n; i++) {
        assert_int_equal(pem ? PEM_write_X509_CRL(file, crls[i])
                             : i2d_X509_CRL_fp(file, crls[i]),
                         1);
        X509_CRL_free(crls[i]);
    }
    (void)fclose(file);
}

static void assert_revoked(const struct tls_settings *server, const char *name)
{
    struct tls_settings client = tls_fixture_client(&tls_files, name);
    char file[32];
    char want[128];
    BIGNUM *serial;
    X509 *cert;
    char *hex;

    (void)snprintf(file, sizeof(file), "%s.pem", name);
    cert = read_cert(file);
    serial = ASN1_INTEGER_to_BN(X509_get0_serialNumber(cert), NULL);
    hex = BN_bn2hex(serial);
    (void)snprintf(want, sizeof(want),
                   "transport: certificate serial %s revoked", hex);
    for (char *c = strstr(want, "serial ") + 7; *c != ' '; c++)
        *c = *c >= 'A' && *c <= 'F' ? (char)(*c + 'a' - 'A') : *c;
    tls_assert_refused(server, &client, "localhost", want,
                       "remote error: tls: revoked certificate");
    OPENSSL_free(hex);
    BN_free(serial);
    X509_free(cert);
}

static void revoked_ones_are_refused(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_request middle = tls_fixture_request("middle", TLS_USE_CA);
    struct tls_request request = tls_fixture_request("bob", TLS_USE_CLIENT);
    struct tls_pair between = {0};

    (void)state;
    assert_int_equal(tls_issue(&middle, &tls_files.ca, &between, NULL), 0);
    tls_fixture_issue(&tls_files, "bob", &request, &between);
    chain_up("bob", &between);
    tls_fixture_issue(&tls_files, "dave", &request, &tls_files.ca);
    server.crl_file = tls_fixture_path(&tls_files, "crl");
    for (int pem = 0; pem < 2; pem++) {
        X509_CRL *crls[] = {make_crl(&tls_files.ca, "client.pem"),
                            make_crl(&between, "bob.pem")};

        write_crls("crl", pem, crls, 2);
        assert_revoked(&server, "client");
        assert_revoked(&server, "bob");
        assert_true(is_let_in(&server, "dave"));
    }
    tls_pair_close(&between);
}

/* The one between is revoked, and with it all that it has signed. */
static void revoked_intermediates_are_refused(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "bob");
    struct tls_request middle = tls_fixture_request("middle", TLS_USE_CA);
    struct tls_request request = tls_fixture_request("bob", TLS_USE_CLIENT);
    struct tls_pair between = {0};
    X509_CRL *crl;

    (void)state;
    assert_int_equal(tls_issue(&middle, &tls_files.ca, &between, NULL), 0);
    tls_fixture_write(&tls_files, "middle.pem", between.cert.data,
                      between.cert.len);
    tls_fixture_issue(&tls_files, "bob", &request, &between);
    chain_up("bob", &between);
    crl = make_crl(&tls_files.ca, "middle.pem");
    write_crls("crl", true, &crl, 1);
    server.crl_file = tls_fixture_path(&tls_files, "crl");
    tls_assert_refused(&server, &client, "localhost", NULL,
                       "remote error: tls: revoked certificate");
    tls_pair_close(&between);
}

/* Another CA of the same name has signed the list, as after a rotation. */
static void lists_of_a_replaced_ca_stay_in_force(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_request ca = tls_fixture_request("the CA", TLS_USE_CA);
    struct tls_pair other = {0};
    X509_CRL *crl;

    (void)state;
    assert_int_equal(tls_issue(&ca, NULL, &other, NULL), 0);
    crl = make_crl(&other, "client.pem");
    write_crls("crl", false, &crl, 1);
    server.crl_file = tls_fixture_path(&tls_files, "crl");
    assert_false(is_let_in(&server, "client"));
    crl = make_crl(&other, "server.pem");
    write_crls("crl", false, &crl, 1);
    assert_true(is_let_in(&server, "client"));
    tls_pair_close(&other);
    /* By a name that isn't known it says nothing about ours. */
    ca.common_name = "another CA";
    assert_int_equal(tls_issue(&ca, NULL, &other, NULL), 0);
    crl = make_crl(&other, "client.pem");
    write_crls("crl", false, &crl, 1);
    assert_true(is_let_in(&server, "client"));
    tls_pair_close(&other);
}

/* An intermediate's list is looked at when it is shown. */
static void intermediates_lists_have_to_be_signed(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_request middle = tls_fixture_request("middle", TLS_USE_CA);
    struct tls_request request = tls_fixture_request("bob", TLS_USE_CLIENT);
    struct tls_pair between = {0};
    struct tls_pair other = {0};
    X509_CRL *crl;

    (void)state;
    assert_int_equal(tls_issue(&middle, &tls_files.ca, &between, NULL), 0);
    assert_int_equal(tls_issue(&middle, &tls_files.ca, &other, NULL), 0);
    tls_fixture_issue(&tls_files, "bob", &request, &between);
    chain_up("bob", &between);
    server.crl_file = tls_fixture_path(&tls_files, "crl");
    crl = make_crl(&other, "bob.pem");
    write_crls("crl", true, &crl, 1);
    assert_true(is_let_in(&server, "bob"));
    crl = make_crl(&between, "bob.pem");
    write_crls("crl", true, &crl, 1);
    assert_false(is_let_in(&server, "bob"));
    tls_pair_close(&between);
    tls_pair_close(&other);
}

/* ---- later --------------------------------------------------------------- */

static void open_sessions_can_be_asked_again(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    X509_CRL *crl = make_crl(&tls_files.ca, NULL);
    struct tls *listener;
    struct tls *caller;
    struct tls_wire wire;
    struct errmsg msg = {""};
    bool changed;

    (void)state;
    server.crl_file = tls_fixture_path(&tls_files, "crl");
    write_crls("crl", true, &crl, 1);
    listener = tls_fixture_tls(&server);
    caller = tls_fixture_tls(&client);
    tls_wire_connect(&wire, listener, caller, "localhost");
    assert_int_equal(
        tls_recheck(wire.server.session, listener, FIXTURE_NOW, &msg), 0);
    assert_int_equal(
        tls_recheck(wire.client.session, caller, FIXTURE_NOW, &msg), 0);
    assert_int_equal(tls_recheck(wire.server.session, listener,
                                 FIXTURE_NOW + 91 * FIXTURE_DAY, &msg),
                     ERR_INVALID);
    assert_non_null(strstr(msg.text, "expired"));
    crl = make_crl(&tls_files.ca, "client.pem");
    write_crls("crl", true, &crl, 1);
    assert_int_equal(
        tls_recheck(wire.server.session, listener, FIXTURE_NOW, &msg), 0);
    assert_int_equal(tls_reload(listener, FIXTURE_NOW, &changed, &msg), 0);
    assert_true(changed);
    assert_int_equal(
        tls_recheck(wire.server.session, listener, FIXTURE_NOW, &msg),
        ERR_INVALID);
    assert_non_null(strstr(msg.text, " revoked"));
    /* It has no say in whether the session goes on. */
    tls_end_write(&wire.client, "x");
    tls_wire_play(&wire);
    assert_int_equal(wire.server.got.len, 1);
    tls_wire_close(&wire);
    tls_close(listener);
    tls_close(caller);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TLS_TEST(revoked_ones_are_refused),
        TLS_TEST(revoked_intermediates_are_refused),
        TLS_TEST(lists_of_a_replaced_ca_stay_in_force),
        TLS_TEST(intermediates_lists_have_to_be_signed),
        TLS_TEST(open_sessions_can_be_asked_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
