/* Tests the search for a certificate path: chains that arise when a CA is
 * rotated are accepted, and their forged twins are refused. */
#include "tls_fixture.h"

#include "net/tls/internal.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include <cmocka.h>

#define CA "basicConstraints=critical,CA:true|keyUsage=keyCertSign,cRLSign"
#define KEY_ID "|subjectKeyIdentifier=hash"
#define HOST "subjectAltName=IP:127.0.0.1"
#define ISSUER_ID "|authorityKeyIdentifier=keyid"
#define CERTS_MAX 64
#define KEYS_N 8
#define WEAK_KEY 5
#define LEAF_KEY 6
#define FORGER_KEY 7

enum {
    TRUSTED = 1,   /* in the CA file */
    PRESENTED = 2, /* sent after the leaf */
    EXPIRED = 4,
    REVOKED = 8, /* by the last trusted certificate */
};

struct spec {
    const char *name;
    int key;
    int issuer; /* index in the scenario; its own for a root */
    const char *extensions;
    unsigned flags;
};

/* The last certificate is the leaf. */
struct scenario {
    const char *title;
    struct spec certs[CERTS_MAX];
};

static EVP_PKEY *keys[KEYS_N];

static void add_extensions(X509 *cert, X509 *issuer, const char *extensions)
{
    char *copy = mem_strdup(extensions);
    char *rest = copy;
    char *item;
    X509V3_CTX ctx;

    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    while ((item = strsep(&rest, "|")) != NULL) {
        char *name = strsep(&item, "=");
        X509_EXTENSION *extension = X509V3_EXT_nconf(NULL, &ctx, name, item);

        assert_non_null(extension);
        assert_int_equal(X509_add_ext(cert, extension, -1), 1);
        X509_EXTENSION_free(extension);
    }
    free(copy);
}

/* Sets certs[i]. The serial number is i + 1. */
static void make_cert(const struct spec *specs, X509 **certs, int i,
                      bool forged)
{
    const struct spec *spec = &specs[i];
    int64_t days = (spec->flags & EXPIRED) != 0 ? -1 : 90;
    X509 *cert = X509_new();
    X509_NAME *name = X509_NAME_new();

    certs[i] = cert;
    X509_set_version(cert, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(cert), i + 1);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC,
                               (const uint8_t *)spec->name, -1, -1, 0);
    X509_set_subject_name(cert, name);
    X509_NAME_free(name);
    X509_set_issuer_name(cert, X509_get_subject_name(certs[spec->issuer]));
    ASN1_TIME_set(X509_getm_notBefore(cert), FIXTURE_NOW - 9 * FIXTURE_DAY);
    ASN1_TIME_set(X509_getm_notAfter(cert), FIXTURE_NOW + days * FIXTURE_DAY);
    X509_set_pubkey(cert, keys[spec->key]);
    add_extensions(cert, certs[spec->issuer], spec->extensions);
    assert_true(X509_sign(cert,
                          keys[forged ? FORGER_KEY : specs[spec->issuer].key],
                          EVP_sha256()) > 0);
}

static BIO *create(const char *name)
{
    BIO *file = BIO_new_file(tls_fixture_path(&tls_files, name), "w");

    assert_non_null(file);
    return file;
}

static void write_crl(const struct spec *specs, X509 **certs, int n)
{
    X509_CRL *crl = X509_CRL_new();
    BIO *file = create("crl.pem");
    int signer = 0;

    for (int i = 0; i < n; i++) {
        X509_REVOKED *entry;

        if ((specs[i].flags & (TRUSTED | REVOKED)) == TRUSTED)
            signer = i;
        if ((specs[i].flags & REVOKED) == 0)
            continue;
        entry = X509_REVOKED_new();
        X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certs[i]));
        X509_REVOKED_set_revocationDate(entry, X509_getm_notBefore(certs[i]));
        X509_CRL_add0_revoked(crl, entry);
    }
    X509_CRL_set_issuer_name(crl, X509_get_subject_name(certs[signer]));
    X509_CRL_set1_lastUpdate(crl, X509_get0_notBefore(certs[signer]));
    assert_true(X509_CRL_sign(crl, keys[specs[signer].key], EVP_sha256()) > 0);
    assert_int_equal(PEM_write_bio_X509_CRL(file, crl), 1);
    X509_CRL_free(crl);
    BIO_free(file);
}

static int count_certs(const struct spec *specs)
{
    int n = 0;

    while (n < CERTS_MAX && specs[n].name != NULL)
        n++;
    return n;
}

/* `forged` is the index of the certificate to sign with a foreign key. */
static void write_files(const struct spec *specs, int forged)
{
    X509 *certs[CERTS_MAX] = {0};
    BIO *trusted = create("trusted.pem");
    BIO *chain = create("leaf.pem");
    BIO *key = create("leaf.key");
    int n = count_certs(specs);

    for (int i = 0; i < n; i++)
        make_cert(specs, certs, i, i == forged);
    PEM_write_bio_X509(chain, certs[n - 1]);
    PEM_write_bio_PrivateKey(key, keys[LEAF_KEY], NULL, NULL, 0, NULL, NULL);
    write_crl(specs, certs, n);
    for (int i = 0; i < n; i++) {
        if ((specs[i].flags & TRUSTED) != 0)
            PEM_write_bio_X509(trusted, certs[i]);
        if ((specs[i].flags & PRESENTED) != 0)
            PEM_write_bio_X509(chain, certs[i]);
        X509_free(certs[i]);
    }
    BIO_free(trusted);
    BIO_free(chain);
    BIO_free(key);
}

/* Whether a listener accepts the leaf from a client or peer, or else whether a
 * member that dials accepts it from a peer. */
static bool is_accepted(bool by_listener)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls_settings *verifier = by_listener ? &server : &client;
    struct tls_settings *prover = by_listener ? &client : &server;
    struct tls *tls[2];
    struct tls_wire wire;
    bool accepted;

    verifier->trusted_ca_file = tls_fixture_path(&tls_files, "trusted.pem");
    verifier->crl_file = tls_fixture_path(&tls_files, "crl.pem");
    prover->cert_file = tls_fixture_path(&tls_files, "leaf.pem");
    prover->key_file = tls_fixture_path(&tls_files, "leaf.key");
    tls[0] = tls_fixture_tls(&server);
    tls[1] = tls_fixture_tls(&client);
    tls_wire_open(&wire, tls[0], tls[1], "127.0.0.1");
    tls_wire_play(&wire);
    accepted = wire.server.err == 0 && wire.client.err == 0;
    if (accepted && by_listener)
        assert_int_equal(
            tls_recheck(wire.server.session, tls[0], FIXTURE_NOW, NULL), 0);
    tls_wire_close(&wire);
    tls_close(tls[0]);
    tls_close(tls[1]);
    return accepted;
}

static void expect(const struct scenario *scenario, int forged, bool accepted)
{
    write_files(scenario->certs, forged);
    if (is_accepted(true) != accepted || is_accepted(false) != accepted)
        fail_msg("%s (forged: %d) must be %s", scenario->title, forged,
                 accepted ? "accepted" : "refused");
}

static const struct scenario valid[] = {
    {"two CAs with one name, no key ID",
     {{"ca", 0, 0, CA KEY_ID, TRUSTED},
      {"ca", 1, 1, CA KEY_ID, TRUSTED},
      {"ca", 2, 2, CA KEY_ID, TRUSTED},
      {"leaf", LEAF_KEY, 1, HOST, 0}}},
    {"the old CA has no key ID",
     {{"ca", 0, 0, CA, TRUSTED},
      {"ca", 1, 1, CA KEY_ID, TRUSTED},
      {"leaf", LEAF_KEY, 1, HOST ISSUER_ID, 0}}},
    {"CA renewed with another serial number",
     {{"ca", 0, 0, CA KEY_ID, 0},
      {"ca", 0, 1, CA KEY_ID, TRUSTED},
      {"leaf", LEAF_KEY, 0, HOST ISSUER_ID ",issuer:always", 0}}},
    {"CA renewed with another key ID",
     {{"ca", 0, 0, CA KEY_ID, 0},
      {"ca", 0, 1, CA "|subjectKeyIdentifier=01020304", TRUSTED},
      {"leaf", LEAF_KEY, 0, HOST ISSUER_ID, 0}}},
    {"the leaf has the subject of its CA",
     {{"ca", 0, 0, CA, TRUSTED}, {"ca", LEAF_KEY, 0, HOST, 0}}},
    {"expired intermediate in the CA file",
     {{"ca", 0, 0, CA, TRUSTED},
      {"middle", 1, 0, CA, TRUSTED | EXPIRED},
      {"middle", 1, 0, CA, PRESENTED},
      {"leaf", LEAF_KEY, 2, HOST, 0}}},
    {"host name constraint and a user name with a dot",
     {{"ca", 0, 0, CA "|nameConstraints=critical,permitted;DNS:corp.test",
       TRUSTED},
      {"first.last", LEAF_KEY, 0, HOST, 0}}},
    {"cross-signed, and the first root has expired",
     {{"old", 0, 0, CA, TRUSTED | EXPIRED},
      {"new", 1, 1, CA, TRUSTED},
      {"middle", 2, 0, CA, PRESENTED | EXPIRED},
      {"middle", 2, 1, CA, PRESENTED},
      {"leaf", LEAF_KEY, 3, HOST, 0}}},
    {"three key rollovers under one name",
     {{"ca", 0, 0, CA, TRUSTED},
      {"ca", 1, 0, CA, PRESENTED},
      {"ca", 2, 1, CA, PRESENTED},
      {"ca", 3, 2, CA, PRESENTED},
      {"leaf", LEAF_KEY, 3, HOST, 0}}},
    {"the first intermediate does not allow TLS",
     {{"ca", 0, 0, CA, TRUSTED},
      {"middle", 1, 0, CA "|extendedKeyUsage=codeSigning", TRUSTED},
      {"middle", 1, 0, CA, PRESENTED},
      {"leaf", LEAF_KEY, 2, HOST, 0}}},
};

static void rotated_chains_pass_and_forged_twins_fail(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(valid) / sizeof(valid[0]); i++) {
        const struct spec *specs = valid[i].certs;

        expect(&valid[i], -1, true);
        /* The leaf, and each intermediate above it, in turn. */
        for (int at = count_certs(specs) - 1; specs[at].issuer != at;
             at = specs[at].issuer)
            expect(&valid[i], at, false);
    }
}

/* All signatures are good here, so only OpenSSL's validation of the paths that
 * the search finds can refuse them. */
static void every_rule_applies_to_searched_paths(void **state)
{
    static const struct scenario good = {
        "control",
        {{"ca", 0, 0, CA KEY_ID, 0},
         {"ca", 0, 1, CA "|subjectKeyIdentifier=01020304", TRUSTED},
         {"middle", 1, 0, CA ISSUER_ID, PRESENTED},
         {"leaf", LEAF_KEY, 2, HOST ",DNS:a.test", 0}}};
    static const struct {
        int at;
        unsigned flags;
        const char *extensions;
    } defects[] = {
        {1, EXPIRED, NULL},
        {2, EXPIRED, NULL},
        {3, EXPIRED, NULL},
        {2, REVOKED, NULL},
        {2, REVOKED | TRUSTED, NULL},
        {1, 0, "basicConstraints=CA:false|subjectKeyIdentifier=01"},
        {1, 0, "basicConstraints=CA:true,pathlen:0|subjectKeyIdentifier=01"},
        {1, 0, CA "|subjectKeyIdentifier=01|nameConstraints=excluded;DNS:test"},
        {2, 0, "basicConstraints=CA:false" ISSUER_ID},
        {2, 0, "keyUsage=keyCertSign" ISSUER_ID},
        {2, 0, "basicConstraints=CA:true|keyUsage=cRLSign" ISSUER_ID},
        {2, 0, CA ISSUER_ID "|nameConstraints=permitted;DNS:b.test"},
        {2, 0, CA ISSUER_ID "|extendedKeyUsage=codeSigning"},
        {2, 0, CA ISSUER_ID "|1.2.3.4=critical,DER:0500"},
        {3, 0, HOST "|1.2.3.4=critical,DER:0500"},
        {3, 0, HOST "|extendedKeyUsage=codeSigning"},
    };
    struct scenario weak = good;

    (void)state;
    expect(&good, -1, true);
    weak.title = "weak CA key";
    weak.certs[0].key = weak.certs[1].key = WEAK_KEY;
    expect(&weak, -1, false);
    for (size_t i = 0; i < sizeof(defects) / sizeof(defects[0]); i++) {
        struct scenario bad = good;
        struct spec *spec = &bad.certs[defects[i].at];
        char title[32];

        (void)snprintf(title, sizeof(title), "defect %zu", i);
        bad.title = title;
        spec->flags |= defects[i].flags;
        if (defects[i].extensions != NULL)
            spec->extensions = defects[i].extensions;
        expect(&bad, -1, false);
    }
}

static void a_new_ca_key_revokes_certificates_of_the_old_one(void **state)
{
    static const struct scenario scenario = {
        "revoked by the new key",
        {{"ca", 0, 0, CA, TRUSTED},
         {"ca", 1, 1, CA, TRUSTED},
         {"leaf", LEAF_KEY, 0, HOST, REVOKED}}};

    (void)state;
    expect(&scenario, -1, false);
}

/* Every intermediate signs every other, so there are about 60^10 paths. */
static void the_search_is_bounded(void **state)
{
    struct scenario maze = {"maze", {{"ca", 0, 0, CA, TRUSTED}}};

    (void)state;
    for (int i = 1; i <= 60; i++)
        maze.certs[i] = (struct spec){"ca", 0, 0, CA, PRESENTED};
    maze.certs[61] = (struct spec){"leaf", LEAF_KEY, 0, HOST, 0};
    expect(&maze, 61, false);
}

/* Connects with the ticket, if there is one, and replaces it with a new one. The session
 * must pass a recheck until its certificates expire. Returns whether it was resumed. */
static bool connect_and_recheck(struct tls *server, struct tls *client,
                                SSL_SESSION **ticket)
{
    struct tls_wire wire;
    SSL *ssl;
    bool resumed;

    tls_wire_open(&wire, server, client, "127.0.0.1");
    ssl = wire.client.session->ssl;
    (void)SSL_clear_options(ssl, SSL_OP_NO_TICKET);
    assert_int_equal(SSL_set_session(ssl, *ticket), 1);
    tls_wire_play(&wire);
    assert_int_equal(wire.server.err, 0);
    assert_int_equal(
        tls_recheck(wire.server.session, server, FIXTURE_NOW, NULL), 0);
    assert_int_equal(tls_recheck(wire.server.session, server,
                                 FIXTURE_NOW + 91 * FIXTURE_DAY, NULL),
                     ERR_INVALID);
    SSL_SESSION_free(*ticket);
    *ticket = SSL_get1_session(ssl);
    resumed = SSL_session_reused(ssl) == 1;
    tls_finish(wire.client.session);
    tls_wire_close(&wire);
    return resumed;
}

/* `flags` are those of the intermediate in the client's chain. */
static bool resumes_with_rechecks(unsigned flags, const char *version)
{
    const struct scenario scenario = {"intermediate",
                                      {{"ca", 0, 0, CA, TRUSTED},
                                       {"middle", 1, 0, CA, flags},
                                       {"leaf", LEAF_KEY, 1, HOST, 0}}};
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "leaf");
    SSL_SESSION *ticket = NULL;
    struct tls *tls[2];
    bool resumed;

    write_files(scenario.certs, -1);
    server.trusted_ca_file = tls_fixture_path(&tls_files, "trusted.pem");
    server.recheck_ms = 1000;
    client.max_version = version;
    tls[0] = tls_fixture_tls(&server);
    tls[1] = tls_fixture_tls(&client);
    assert_false(connect_and_recheck(tls[0], tls[1], &ticket));
    resumed = connect_and_recheck(tls[0], tls[1], &ticket);
    SSL_SESSION_free(ticket);
    tls_close(tls[0]);
    tls_close(tls[1]);
    return resumed;
}

static void a_client_with_a_ticket_passes_rechecks(void **state)
{
    (void)state;
    assert_true(resumes_with_rechecks(TRUSTED, "TLS1.3"));
    assert_true(resumes_with_rechecks(TRUSTED, "TLS1.2"));
    assert_false(resumes_with_rechecks(PRESENTED, "TLS1.3"));
    assert_false(resumes_with_rechecks(PRESENTED, "TLS1.2"));
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TLS_TEST(rotated_chains_pass_and_forged_twins_fail),
        TLS_TEST(every_rule_applies_to_searched_paths),
        TLS_TEST(a_new_ca_key_revokes_certificates_of_the_old_one),
        TLS_TEST(the_search_is_bounded),
        TLS_TEST(a_client_with_a_ticket_passes_rechecks),
    };
    int failed;

    for (int i = 0; i < KEYS_N; i++)
        keys[i] = i == WEAK_KEY ? EVP_RSA_gen(512) : EVP_EC_gen("P-256");
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    for (int i = 0; i < KEYS_N; i++)
        EVP_PKEY_free(keys[i]);
    return failed;
}
