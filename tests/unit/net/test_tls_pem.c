/* Tests PEM files as editors and scripts leave them: each block is either read
 * or reported with its file and position. */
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

static const char *path(const char *name)
{
    return tls_fixture_path(&tls_files, name);
}

static void load_ca(struct pair *pair)
{
    const struct tls_pair *ca = &tls_files.ca;
    struct pem_file cert = {"", bytes_of(ca->cert.data, ca->cert.len)};
    struct pem_file key = {"", bytes_of(ca->key.data, ca->key.len)};

    assert_int_equal(pair_parse(pair, cert, key, NULL), 0);
}

/* The CA's certificate or an empty CRL, as PEM in fresh memory. */
static char *sample(bool is_crl)
{
    X509_CRL *crl = X509_CRL_new();
    BIO *bio = BIO_new(BIO_s_mem());
    struct pair ca;
    char *text;

    load_ca(&ca);
    X509_CRL_set_issuer_name(crl, X509_get_subject_name(ca.cert));
    X509_CRL_set1_lastUpdate(crl, X509_get0_notBefore(ca.cert));
    X509_CRL_sign(crl, ca.key, EVP_sha256());
    assert_int_equal(is_crl ? PEM_write_bio_X509_CRL(bio, crl)
                            : PEM_write_bio_X509(bio, ca.cert),
                     1);
    BIO_write(bio, "", 1);
    BIO_get_mem_data(bio, &text);
    text = mem_strdup(text);
    BIO_free(bio);
    X509_CRL_free(crl);
    pair_close(&ca);
    return text;
}

/* Returns the number of blocks read, or an error. */
static int read_blocks(bool is_crl, struct bytes data, struct errmsg *msg)
{
    STACK_OF(X509_CRL) *crls = sk_X509_CRL_new_null();
    STACK_OF(X509) *certs = sk_X509_new_null();
    struct pem_file file = {"file", data};
    int err = is_crl ? pem_read_crls(file, crls, msg)
                     : pem_read_authorities(file, certs, msg);
    int n = sk_X509_CRL_num(crls) + sk_X509_num(certs);

    sk_X509_CRL_pop_free(crls, X509_CRL_free);
    sk_X509_pop_free(certs, X509_free);
    return err < 0 ? err : n;
}

/* Reads three blocks, with each `from` in the second replaced by `to`. */
static int read_edited(bool is_crl, const char *from, const char *to,
                       struct errmsg *msg)
{
    char *text = sample(is_crl);
    struct buf file = {0};
    int n;

    buf_printf(&file, "%s", text);
    for (const char *at = text; *at != '\0';) {
        bool match = strncmp(at, from, strlen(from)) == 0;

        buf_append(&file, match ? to : at, match ? strlen(to) : 1);
        at += match ? strlen(from) : 1;
    }
    buf_printf(&file, "%s", text);
    n = read_blocks(is_crl, bytes_of(file.data, file.len), msg);
    buf_close(&file);
    free(text);
    return n;
}

static void harmless_edits_lose_no_block(void **state)
{
    static const char *const edits[][2] = {
        {"-----END", "\n-----END"},
        {"\n", "\n\n"},
        {"\n", "\n  "},
        {"\n", " \t\n"},
        {"\n", "\r\n"},
        {"\n", "\r"},
        {"\n", " "},
        {"\n", ""},
        {"-----\nM", "-----\n M\t"},
        {"-----BEGIN", "\xef\xbb\xbf-----BEGIN"},
        {"-----BEGIN", "Bag Attributes\n  name: x\n-------\n-----BEGIN"},
        {"-----BEGIN", "# -----BEGIN X-----\n# -----END X-----\n-----BEGIN"},
        {"-----\nM", "-----\nComment: text\n\nM"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(edits) / sizeof(edits[0]); i++)
        for (int is_crl = 0; is_crl < 2; is_crl++) {
            struct errmsg msg = {""};

            if (read_edited(is_crl, edits[i][0], edits[i][1], &msg) != 3)
                fail_msg("edit %zu: %s", i, msg.text);
        }
}

static void damaged_blocks_are_reported(void **state)
{
    static const char *const edits[][3] = {
        {"-----END", "", "END line is missing"},
        {"-----END ", "-----END X", "END line does not match"},
        {"-----BEGIN", "----BEGIN", "BEGIN line is missing"},
        {"-----\nM", "\nM", "BEGIN line is damaged"},
        {"-----\nM", "-----\n!", "not valid base64"},
        {"-----\nM", "-----\nA", "x509: malformed"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(edits) / sizeof(edits[0]); i++)
        for (int is_crl = 0; is_crl < 2; is_crl++) {
            struct errmsg msg = {""};

            assert_int_equal(
                read_edited(is_crl, edits[i][0], edits[i][1], &msg),
                ERR_INVALID);
            assert_non_null(strstr(msg.text, "file: PEM block 2 at line "));
            assert_non_null(strstr(msg.text, edits[i][2]));
        }
    /* Both markers are hidden, as in a quoted mail. */
    assert_int_equal(read_edited(true, "-----", "> -----", NULL), ERR_INVALID);
}

static void a_truncated_crl_is_never_skipped(void **state)
{
    char *text = sample(true);
    char *two = mem_printf("%s%s", text, text);

    (void)state;
    for (size_t len = strlen(text) + strlen("-----B"); len < strlen(two) - 1;
         len++)
        assert_int_equal(read_blocks(true, bytes_of(two, len), NULL),
                         ERR_INVALID);
    free(two);
    free(text);
}

static void assert_error(const char *cert, const char *key, const char *file,
                         const char *cause)
{
    struct tls_settings settings = {.cert_file = path(cert),
                                    .key_file = path(key)};
    struct errmsg msg = {""};
    struct tls *tls = NULL;

    assert_int_equal(tls_open(&settings, FIXTURE_NOW, &tls, &msg), ERR_INVALID);
    if (strstr(msg.text, path(file)) == NULL || strstr(msg.text, cause) == NULL)
        fail_msg("want %s and \"%s\": %s", file, cause, msg.text);
}

static void errors_name_the_file_and_the_cause(void **state)
{
    static const char *const names[] = {"pkcs8", "legacy", "der.crt",
                                        "der.key"};
    const uint8_t *password = (const uint8_t *)"secret";
    struct buf bundle = {0};
    struct pair ca;
    BIO *files[4];

    (void)state;
    load_ca(&ca);
    for (int i = 0; i < 4; i++)
        files[i] = BIO_new_file(path(names[i]), "w");
    PEM_write_bio_PrivateKey(files[0], ca.key, EVP_aes_128_cbc(), password, 6,
                             NULL, NULL);
    PEM_write_bio_PrivateKey_traditional(files[1], ca.key, EVP_aes_128_cbc(),
                                         password, 6, NULL, NULL);
    i2d_X509_bio(files[2], ca.cert);
    i2d_PrivateKey_bio(files[3], ca.key);
    for (int i = 0; i < 4; i++)
        BIO_free(files[i]);
    pair_close(&ca);
    assert_error("ca.pem", "pkcs8", "pkcs8", "the key is encrypted");
    assert_error("ca.pem", "legacy", "legacy", "the key is encrypted");
    assert_error("der.crt", "server.key", "der.crt", "binary DER");
    assert_error("ca.pem", "der.key", "der.key", "binary DER");
    tls_fixture_write(&tls_files, "wide", "\xff\xfe-\0-\0", 6);
    assert_error("wide", "server.key", "wide", "UTF-16");

    assert_int_equal(file_read(path("server.pem"), 1 << 16, &bundle, NULL), 0);
    buf_append(&tls_files.ca.cert, bundle.data, bundle.len);
    tls_fixture_write(&tls_files, "bundle", tls_files.ca.cert.data,
                      tls_files.ca.cert.len);
    assert_error("bundle", "server.key", "bundle",
                 "wrong order: the key belongs to certificate 2");
    buf_close(&bundle);
}

/* The best group of etcd's list that this OpenSSL has is negotiated. */
static void groups_follow_the_library(void **state)
{
    struct tls_settings server = tls_fixture_server(&tls_files);
    struct tls_settings client = tls_fixture_client(&tls_files, "client");
    struct tls *listener = tls_fixture_tls(&server);
    struct tls *caller = tls_fixture_tls(&client);
    EVP_KEM *hybrid = EVP_KEM_fetch(NULL, "X25519MLKEM768", NULL);
    struct tls_wire wire;
    SSL *ssl;

    (void)state;
    tls_wire_connect(&wire, listener, caller, "localhost");
    ssl = wire.server.session->ssl;
    assert_int_equal(
        strcasecmp(SSL_group_to_name(ssl, (int)SSL_get_negotiated_group(ssl)),
                   hybrid != NULL ? "X25519MLKEM768" : "X25519"),
        0);
    EVP_KEM_free(hybrid);
    tls_wire_close(&wire);
    tls_close(listener);
    tls_close(caller);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TLS_TEST(harmless_edits_lose_no_block),
        TLS_TEST(damaged_blocks_are_reported),
        TLS_TEST(a_truncated_crl_is_never_skipped),
        TLS_TEST(errors_name_the_file_and_the_cause),
        TLS_TEST(groups_follow_the_library),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
