/* Checks when the system's CAs are read, and which files count. */
#include "tls_fixture.h"

#include "net/tls/internal.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
/* cmocka.h needs the standard headers above. */
#include <cmocka.h>

static const char *path_of(const char *name)
{
    return tls_fixture_path(&tls_files, name);
}

static X509 *load_cert(const char *name)
{
    FILE *file = fopen(path_of(name), "re");
    X509 *cert;

    assert_non_null(file);
    cert = PEM_read_X509(file, NULL, NULL, NULL);
    assert_non_null(cert);
    assert_int_equal(fclose(file), 0);
    return cert;
}

/* Writes the CA to cas/`name`, or under its hash name for NULL. */
static void install_ca(const char *name, bool with_trust_settings)
{
    X509 *ca = load_cert("ca.pem");
    char *path = name != NULL ? mem_printf("%s/%s", path_of("cas"), name)
                              : mem_printf("%s/%08lx.0", path_of("cas"),
                                           X509_subject_name_hash(ca));
    FILE *file;

    (void)mkdir(path_of("cas"), 0700);
    file = fopen(path, "we");
    assert_non_null(file);
    if (with_trust_settings) {
        assert_int_equal(
            X509_add1_trust_object(ca, OBJ_nid2obj(NID_anyExtendedKeyUsage)),
            1);
        assert_int_equal(PEM_write_X509_AUX(file, ca), 1);
    } else {
        assert_int_equal(PEM_write_X509(file, ca), 1);
    }
    assert_int_equal(fclose(file), 0);
    free(path);
    X509_free(ca);
}

/* Reads the directory into the set, and closes the set. */
static bool finds_issuer(struct ca_set set)
{
    X509_STORE *store = X509_STORE_new();
    X509 *leaf = load_cert("server.pem");
    bool found;

    ca_set_read_dirs(&set, path_of("cas"));
    found = ca_set_add_anchors(&set, leaf, NULL, store);
    ca_set_close(&set);
    X509_free(leaf);
    X509_STORE_free(store);
    return found;
}

static size_t bytes_read(struct tls *tls)
{
    struct context *context = tls_context(tls);
    size_t bytes = context->system_cas->set.bytes_read;

    context_unref(context);
    return bytes;
}

static void read_only_to_verify_a_certificate(void **state)
{
    struct tls_settings serving = tls_fixture_server(&tls_files);
    struct tls_settings calling = tls_fixture_client(&tls_files, NULL);
    struct tls *server;
    struct tls *client;
    struct tls_wire wire;

    (void)state;
    assert_int_equal(setenv("SSL_CERT_FILE", path_of("ca.pem"), 1), 0);
    serving.trusted_ca_file = NULL;
    serving.client_cert_auth = false;
    calling.trusted_ca_file = NULL;
    server = tls_fixture_tls(&serving);
    client = tls_fixture_tls(&calling);
    assert_int_equal(bytes_read(client), 0);
    tls_wire_connect(&wire, server, client, "localhost");
    assert_int_not_equal(bytes_read(client), 0);
    assert_int_equal(bytes_read(server), 0);
    tls_wire_close(&wire);
    tls_close(client);
    tls_close(server);
}

static void trust_settings_need_a_hash_name(void **state)
{
    (void)state;
    install_ca("ca-bundle.trust.crt", true);
    assert_false(finds_issuer((struct ca_set){0}));
    install_ca(NULL, true);
    assert_true(finds_issuer((struct ca_set){0}));
}

static void limits_hide_no_hash_name(void **state)
{
    const struct ca_set many_files = {.files_read = CA_SET_FILES_MAX};
    const struct ca_set many_bytes = {.bytes_read = CA_SET_BYTES_MAX};

    (void)state;
    install_ca("plain.pem", false);
    assert_true(finds_issuer((struct ca_set){0}));
    assert_false(finds_issuer(many_files));
    assert_false(finds_issuer(many_bytes));
    install_ca(NULL, false);
    assert_true(finds_issuer(many_files));
    assert_true(finds_issuer(many_bytes));
}

static void pem_has_each_valid_certificate_once(void **state)
{
    X509 *ca = load_cert("ca.pem");
    uint8_t *der = NULL;
    int len = i2d_X509(ca, &der);
    struct ca_set set = {0};
    struct buf pem = {0};

    (void)state;
    for (int cut = 1; cut < len; cut++)
        assert_true(ca_set_add(&set, bytes_of(der, (size_t)cut), false));
    /* This one has a subject, but a malformed signature algorithm. */
    der[8 + (der[6] << 8 | der[7])] = 0;
    assert_true(ca_set_add(&set, bytes_of(der, (size_t)len), false));
    assert_true(ca_set_read_file(&set, path_of("ca.pem")));
    assert_true(ca_set_read_file(&set, path_of("ca.pem")));
    ca_set_write_pem(&set, &pem);
    assert_int_equal(pem.len, tls_files.ca.cert.len);
    assert_memory_equal(pem.data, tls_files.ca.cert.data, pem.len);
    buf_close(&pem);
    ca_set_close(&set);
    OPENSSL_free(der);
    X509_free(ca);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TLS_TEST(read_only_to_verify_a_certificate),
        TLS_TEST(trust_settings_need_a_hash_name),
        TLS_TEST(limits_hide_no_hash_name),
        TLS_TEST(pem_has_each_valid_certificate_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
