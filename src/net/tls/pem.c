/* Parses certificates, keys and revocation lists. Errors are in the words of
 * Go's crypto/tls and crypto/x509, which operators find when they search for
 * them. */
#include "internal.h"

#include "chorad/base/check.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>
#include <time.h>

#define TYPE_CERT "CERTIFICATE"
#define TYPE_CRL "X509 CRL"

/* ---- blocks -------------------------------------------------------------- */

struct block {
    char *type;
    uint8_t *data;
    long len;
};

static void block_close(struct block *block)
{
    OPENSSL_free(block->type);
    OPENSSL_secure_clear_free(block->data, (size_t)block->len);
    *block = (struct block){0};
}

/* An empty buffer may have no address. */
static BIO *bio_over(struct bytes in)
{
    BIO *bio =
        BIO_new_mem_buf(in.len > 0 ? (const void *)in.data : "", (int)in.len);

    CHECK(bio != NULL);
    return bio;
}

/* Reads the next PEM block; text between blocks and blocks that can't be
 * decoded are skipped. False: there is none. An encrypted key is returned as it
 * is, and then can't be parsed. */
static bool block_next(BIO *bio, struct block *block)
{
    char *header = NULL;

    block_close(block);
    /* Each attempt has read on, whether it has found a block or not: the end of
     * the file ends this. */
    for (;;) {
        unsigned long code;

        ERR_clear_error();
        if (PEM_read_bio(bio, &block->type, &header, &block->data,
                         &block->len) == 1) {
            OPENSSL_free(header);
            return true;
        }
        code = ERR_peek_last_error();
        if (BIO_eof(bio) || ERR_GET_REASON(code) == PEM_R_NO_START_LINE) {
            ERR_clear_error();
            *block = (struct block){0};
            return false;
        }
    }
}

static bool is_key_type(const char *type)
{
    static const char end[] = "PRIVATE KEY";
    size_t len = strlen(type);

    return len >= sizeof(end) - 1 &&
           strcmp(type + len - (sizeof(end) - 1), end) == 0;
}

/* The types of the blocks that were passed over, for the error. */
struct skipped {
    struct buf types;
    size_t n;
    bool last_is_key;
    bool last_is_cert;
};

static void skipped_add(struct skipped *skipped, const char *type)
{
    buf_printf(&skipped->types, "%s%s", skipped->n++ > 0 ? " " : "", type);
    skipped->last_is_key = is_key_type(type);
    skipped->last_is_cert = strcmp(type, TYPE_CERT) == 0;
}

/* ---- certificates -------------------------------------------------------- */

/* Names the part that Go's parser fails at. */
static int refuse_cert(const uint8_t *der, long len, struct errmsg *msg)
{
    const uint8_t *at = der;
    int tag;
    int class;
    long size;

    ERR_clear_error();
    if ((ASN1_get_object(&at, &size, &tag, &class, len) & 0x80) != 0 ||
        tag != V_ASN1_SEQUENCE) {
        ERR_clear_error();
        return err_set(msg, ERR_INVALID, "x509: malformed certificate");
    }
    len = size;
    if ((ASN1_get_object(&at, &size, &tag, &class, len) & 0x80) != 0 ||
        tag != V_ASN1_SEQUENCE) {
        ERR_clear_error();
        return err_set(msg, ERR_INVALID, "x509: malformed tbs certificate");
    }
    return err_set(msg, ERR_INVALID, "x509: malformed certificate");
}

static int parse_cert(const struct block *block, X509 **out, struct errmsg *msg)
{
    const uint8_t *at = block->data;

    *out = d2i_X509(NULL, &at, block->len);
    if (*out == NULL)
        return refuse_cert(block->data, block->len, msg);
    return 0;
}

static int refuse_no_cert(const struct skipped *skipped, struct errmsg *msg)
{
    if (skipped->n == 0)
        return err_set(msg, ERR_INVALID,
                       "tls: failed to find any PEM data in certificate input");
    if (skipped->n == 1 && skipped->last_is_key)
        return err_set(
            msg, ERR_INVALID,
            "tls: failed to find certificate PEM data in certificate "
            "input, but did find a private key; PEM inputs may have "
            "been switched");
    return err_set(
        msg, ERR_INVALID,
        "tls: failed to find \"CERTIFICATE\" PEM block in certificate "
        "input after skipping PEM blocks of the following types: "
        "[%.*s]",
        (int)skipped->types.len, (const char *)skipped->types.data);
}

/* Returns the first certificate unparsed, because a missing key is reported
 * before a malformed certificate; the others go to the chain. */
static int find_certs(BIO *bio, struct block *own, STACK_OF(X509) * chain,
                      struct errmsg *msg)
{
    struct skipped skipped = {{0}, 0, false, false};
    struct block block = {0};
    int err = 0;

    while (err == 0 && block_next(bio, &block)) {
        X509 *cert = NULL;

        if (strcmp(block.type, TYPE_CERT) != 0) {
            skipped_add(&skipped, block.type);
        } else if (own->type == NULL) {
            *own = block;
            block = (struct block){0};
        } else {
            err = parse_cert(&block, &cert, msg);
            if (err == 0 && sk_X509_push(chain, cert) == 0)
                X509_free(cert);
        }
    }
    block_close(&block);
    if (err == 0 && own->type == NULL)
        err = refuse_no_cert(&skipped, msg);
    buf_close(&skipped.types);
    return err;
}

/* ---- keys ---------------------------------------------------------------- */

static int refuse_no_key(const struct skipped *skipped, struct errmsg *msg)
{
    if (skipped->n == 0)
        return err_set(msg, ERR_INVALID,
                       "tls: failed to find any PEM data in key input");
    if (skipped->n == 1 && skipped->last_is_cert)
        return err_set(msg, ERR_INVALID,
                       "tls: found a certificate rather than a key in the PEM "
                       "for the private key");
    return err_set(
        msg, ERR_INVALID,
        "tls: failed to find PEM block with type ending in \"PRIVATE "
        "KEY\" in key input after skipping PEM blocks of the "
        "following types: [%.*s]",
        (int)skipped->types.len, (const char *)skipped->types.data);
}

static int find_key(BIO *bio, struct block *key, struct errmsg *msg)
{
    struct skipped skipped = {{0}, 0, false, false};
    int err = 0;

    while (err == 0) {
        if (!block_next(bio, key))
            err = refuse_no_key(&skipped, msg);
        else if (is_key_type(key->type))
            break;
        else
            skipped_add(&skipped, key->type);
    }
    buf_close(&skipped.types);
    return err;
}

static int parse_key(const struct block *block, EVP_PKEY **out,
                     struct errmsg *msg)
{
    const uint8_t *at = block->data;

    *out = d2i_AutoPrivateKey(NULL, &at, block->len);
    ERR_clear_error();
    if (*out == NULL)
        return err_set(msg, ERR_INVALID, "tls: failed to parse private key");
    return 0;
}

static int check_match(const struct pair *pair, struct errmsg *msg)
{
    EVP_PKEY *public = X509_get0_pubkey(pair->cert);

    if (public == NULL) {
        ERR_clear_error();
        return err_set(msg, ERR_INVALID, "tls: unknown public key algorithm");
    }
    if (EVP_PKEY_get_base_id(public) != EVP_PKEY_get_base_id(pair->key))
        return err_set(msg, ERR_INVALID,
                       "tls: private key type does not match public key type");
    if (EVP_PKEY_eq(public, pair->key) != 1) {
        ERR_clear_error();
        return err_set(msg, ERR_INVALID,
                       "tls: private key does not match public key");
    }
    return 0;
}

int pair_parse(struct pair *pair, struct bytes cert, struct bytes key,
               struct errmsg *msg)
{
    BIO *cert_bio = bio_over(cert);
    BIO *key_bio = bio_over(key);
    struct block cert_block = {0};
    struct block key_block = {0};
    int err;

    *pair = (struct pair){.chain = sk_X509_new_null()};
    CHECK(pair->chain != NULL);
    /* In the order in which Go finds what is wrong, so that the same files give
     * the same error. */
    err = find_certs(cert_bio, &cert_block, pair->chain, msg);
    if (err == 0)
        err = find_key(key_bio, &key_block, msg);
    if (err == 0)
        err = parse_cert(&cert_block, &pair->cert, msg);
    if (err == 0)
        err = parse_key(&key_block, &pair->key, msg);
    if (err == 0)
        err = check_match(pair, msg);
    block_close(&cert_block);
    block_close(&key_block);
    BIO_free(cert_bio);
    BIO_free(key_bio);
    return err;
}

void pair_close(struct pair *pair)
{
    X509_free(pair->cert);
    sk_X509_pop_free(pair->chain, X509_free);
    EVP_PKEY_free(pair->key);
    *pair = (struct pair){0};
}

/* ---- authorities and lists ----------------------------------------------- */

int pem_read_authorities(struct bytes pem, STACK_OF(X509) * out,
                         struct errmsg *msg)
{
    BIO *bio = bio_over(pem);
    struct block block = {0};
    int err = 0;

    while (err == 0 && block_next(bio, &block)) {
        X509 *cert = NULL;

        /* Whatever the block's type is, as in etcd. */
        err = parse_cert(&block, &cert, msg);
        if (err == 0 && sk_X509_push(out, cert) == 0)
            X509_free(cert);
    }
    block_close(&block);
    BIO_free(bio);
    return err;
}

static int add_crl(const uint8_t **at, long len, STACK_OF(X509_CRL) * out,
                   struct errmsg *msg)
{
    X509_CRL *crl = d2i_X509_CRL(NULL, at, len);

    if (crl == NULL) {
        ERR_clear_error();
        return err_set(msg, ERR_INVALID, "x509: malformed crl");
    }
    if (sk_X509_CRL_push(out, crl) == 0)
        X509_CRL_free(crl);
    return 0;
}

/* Several may follow each other. */
static int read_der_crls(struct bytes in, STACK_OF(X509_CRL) * out,
                         struct errmsg *msg)
{
    const uint8_t *at = in.data;
    const uint8_t *end = in.data + in.len;
    int err;

    do {
        err = add_crl(&at, (long)(end - at), out, msg);
    } while (err == 0 && at < end);
    return err;
}

/* etcd takes DER only, but authorities give out either. */
int pem_read_crls(struct bytes in, STACK_OF(X509_CRL) * out, struct errmsg *msg)
{
    static const char begin[] = "-----BEGIN";
    struct block block = {0};
    BIO *bio;
    int err = 0;

    if (in.len == 0 ||
        memmem(in.data, in.len, begin, sizeof(begin) - 1) == NULL)
        return read_der_crls(in, out, msg);
    bio = bio_over(in);
    while (err == 0 && block_next(bio, &block)) {
        const uint8_t *at = block.data;

        if (strcmp(block.type, TYPE_CRL) == 0)
            err = add_crl(&at, block.len, out, msg);
    }
    block_close(&block);
    BIO_free(bio);
    if (err == 0 && sk_X509_CRL_num(out) == 0)
        err = err_set(msg, ERR_INVALID, "x509: malformed crl");
    return err;
}

int64_t time_from_asn1(const ASN1_TIME *time)
{
    struct tm tm;

    if (time == NULL || ASN1_TIME_to_tm(time, &tm) != 1)
        return 0;
    return (int64_t)timegm(&tm);
}
