/* Creates keys and certificates: CAs, certificates signed by a CA, and
 * self-signed certificates. */
#include "internal.h"

#include "chorad/base/address.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"

#include <arpa/inet.h>
#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#define VERSION_3 2
#define SERIAL_BYTES 16

void tls_pair_close(struct tls_pair *pair)
{
    if (pair->key.data != NULL)
        OPENSSL_cleanse(pair->key.data, pair->key.cap);
    buf_close(&pair->cert);
    buf_close(&pair->key);
}

/* ---- parts of a certificate ---------------------------------------------- */

static void set_serial(X509 *cert)
{
    uint8_t bytes[SERIAL_BYTES];
    BIGNUM *number;

    random_bytes(bytes, sizeof(bytes));
    /* Clear the top bit and set the next one, so that every serial number is
     * positive (RFC 5280, 4.1.2.2) and takes SERIAL_BYTES bytes in DER. */
    bytes[0] = (bytes[0] & 0x7f) | 0x40;
    number = BN_bin2bn(bytes, sizeof(bytes), NULL);
    CHECK(number != NULL);
    CHECK(BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) != NULL);
    BN_free(number);
}

static int set_name(X509_NAME *name, int nid, const char *text,
                    struct errmsg *msg)
{
    if (text == NULL ||
        X509_NAME_add_entry_by_NID(name, nid, MBSTRING_UTF8,
                                   (const unsigned char *)text, -1, -1, 0) == 1)
        return 0;
    return reason_set(msg, text);
}

/* `value` is in the syntax of OpenSSL's configuration files, and never comes
 * from the user. A failure aborts the process. Some OpenSSL versions fail on
 * "keyid" if the issuer has no subject key identifier. */
static void add_extension(X509 *cert, X509V3_CTX *ctx, int nid,
                          const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, ctx, nid, value);

    CHECK(extension != NULL);
    CHECK(X509_add_ext(cert, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

/* Copies the issuer's key identifier, which a user's own CA may lack. */
static void add_issuer_key_id(X509 *cert, X509V3_CTX *ctx, X509 *issuer)
{
    if (X509_get0_subject_key_id(issuer) != NULL)
        add_extension(cert, ctx, NID_authority_key_identifier, "keyid");
}

static void add_uses(X509 *cert, X509V3_CTX *ctx, unsigned uses)
{
    bool server = (uses & TLS_USE_SERVER) != 0;
    bool client = (uses & TLS_USE_CLIENT) != 0;
    bool leaf = server || client;

    /* A CA that is also a server is the certificate of --auto-tls, which gets
     * the same key usages as in etcd. */
    if ((uses & TLS_USE_CA) == 0)
        add_extension(cert, ctx, NID_key_usage,
                      "critical,digitalSignature,keyEncipherment");
    else
        add_extension(cert, ctx, NID_key_usage,
                      leaf ? "critical,digitalSignature,keyEncipherment,cRLSign"
                           : "critical,keyCertSign,cRLSign");
    if (leaf)
        add_extension(cert, ctx, NID_ext_key_usage,
                      !client   ? "serverAuth"
                      : !server ? "clientAuth"
                                : "serverAuth,clientAuth");
    add_extension(cert, ctx, NID_basic_constraints,
                  (uses & TLS_USE_CA) != 0 ? "critical,CA:TRUE"
                                           : "critical,CA:FALSE");
}

static GENERAL_NAME *make_name(const char *host)
{
    GENERAL_NAME *name = GENERAL_NAME_new();
    char normal[ADDRESS_TEXT_MAX];
    /* address_normal drops an IPv6 zone, which a certificate cannot hold. */
    ASN1_OCTET_STRING *address = address_normal(host, normal, sizeof(normal))
                                     ? a2i_IPADDRESS(normal)
                                     : NULL;
    ASN1_IA5STRING *text;

    CHECK(name != NULL);
    ERR_clear_error();
    if (address != NULL) {
        GENERAL_NAME_set0_value(name, GEN_IPADD, address);
        return name;
    }
    text = ASN1_IA5STRING_new();
    CHECK(text != NULL && ASN1_STRING_set(text, host, -1) == 1);
    GENERAL_NAME_set0_value(name, GEN_DNS, text);
    return name;
}

static bool is_valid_for(X509 *cert, const char *host)
{
    struct tls_identity *identity = identity_new(cert);
    bool is_valid =
        identity != NULL && names_check_host(identity, host, NULL) == 0;

    identity_free(identity);
    return is_valid;
}

/* Adds the hosts that the certificate's names do not already match. Does not
 * use add_extension, whose syntax would split a host name at a comma. */
static void add_hosts(X509 *cert, const struct tls_list *hosts)
{
    GENERAL_NAMES *names =
        X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);

    if (names == NULL)
        names = GENERAL_NAMES_new();
    CHECK(names != NULL);
    for (size_t i = 0; i < hosts->n; i++) {
        if (is_valid_for(cert, hosts->items[i]))
            continue;
        CHECK(sk_GENERAL_NAME_push(names, make_name(hosts->items[i])) > 0);
        CHECK(X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0,
                                X509V3_ADD_REPLACE) == 1);
    }
    GENERAL_NAMES_free(names);
}

static void set_times(X509 *cert, struct tls_validity validity)
{
    CHECK(ASN1_TIME_set(X509_getm_notBefore(cert), (time_t)validity.from_s) !=
          NULL);
    CHECK(ASN1_TIME_set(X509_getm_notAfter(cert), (time_t)validity.until_s) !=
          NULL);
}

/* ---- pairs --------------------------------------------------------------- */

/* `issuer` is the signing CA, or NULL for a self-signed certificate. */
static int fill_cert(X509 *cert, EVP_PKEY *key,
                     const struct tls_request *request,
                     const struct pair *issuer, struct errmsg *msg)
{
    X509_NAME *subject = X509_get_subject_name(cert);
    X509 *signer = issuer != NULL ? issuer->cert : cert;
    X509V3_CTX ctx;
    int err =
        set_name(subject, NID_organizationName, request->organization, msg);

    if (err == 0)
        err = set_name(subject, NID_organizationalUnitName, request->unit, msg);
    if (err == 0)
        err = set_name(subject, NID_commonName, request->common_name, msg);
    if (err < 0)
        return err;
    CHECK(X509_set_version(cert, VERSION_3) == 1);
    CHECK(X509_set_pubkey(cert, key) == 1);
    CHECK(X509_set_issuer_name(cert, X509_get_subject_name(signer)) == 1);
    set_serial(cert);
    set_times(cert, (struct tls_validity){request->from_s, request->until_s});
    X509V3_set_ctx(&ctx, signer, cert, NULL, NULL, 0);
    add_uses(cert, &ctx, request->uses);
    add_extension(cert, &ctx, NID_subject_key_identifier, "hash");
    if (issuer != NULL)
        add_issuer_key_id(cert, &ctx, issuer->cert);
    add_hosts(cert, &request->hosts);
    return 0;
}

/* Appends the BIO's content to `out` and frees the BIO. OpenSSL then wipes the
 * secure memory that holds a key. */
static void take_bio(BIO *bio, struct buf *out)
{
    char *data;
    long len = BIO_get_mem_data(bio, &data);

    buf_append(out, data, (size_t)len);
    BIO_free(bio);
}

void issue_append_cert(X509 *cert, struct buf *out)
{
    BIO *bio = BIO_new(BIO_s_mem());

    CHECK(bio != NULL && PEM_write_bio_X509(bio, cert) == 1);
    take_bio(bio, out);
}

void issue_append_key(EVP_PKEY *key, struct buf *out)
{
    BIO *key_bio = BIO_new(BIO_s_secmem());

    CHECK(key_bio != NULL);
    /* Write the key as PKCS #8, the form that Java's standard library reads. */
    CHECK(PEM_write_bio_PKCS8PrivateKey(key_bio, key, NULL, NULL, 0, NULL,
                                        NULL) == 1);
    take_bio(key_bio, out);
}

/* Returns the digest to sign with: SHA-512 for P-521, SHA-384 for P-384, NULL
 * for Ed25519, which takes none, and otherwise SHA-256. */
static const EVP_MD *digest_for(EVP_PKEY *signer)
{
    int bits = EVP_PKEY_get_bits(signer);

    if (EVP_PKEY_get_base_id(signer) == EVP_PKEY_ED25519)
        return NULL;
    return bits == 521   ? EVP_sha512()
           : bits == 384 ? EVP_sha384()
                         : EVP_sha256();
}

static int parse_ca(const struct tls_pair *ca, struct pair *out,
                    struct errmsg *msg)
{
    struct pem_file cert = {"CA certificate",
                            bytes_of(ca->cert.data, ca->cert.len)};
    struct pem_file key = {"CA key", bytes_of(ca->key.data, ca->key.len)};

    return pair_parse(out, cert, key, msg);
}

static int sign_cert(X509 *cert, EVP_PKEY *signer, struct errmsg *msg)
{
    return X509_sign(cert, signer, digest_for(signer)) == 0
               ? reason_set(msg, "cannot sign the certificate")
               : 0;
}

int issue_on_curve(const struct tls_request *request, const struct tls_pair *ca,
                   const char *curve, struct tls_pair *out, struct errmsg *msg)
{
    struct pair issuer = {0};
    X509 *cert = X509_new();
    EVP_PKEY *key = EVP_EC_gen(curve);
    EVP_PKEY *signer = key;
    int err = 0;

    CHECK(cert != NULL && key != NULL);
    if (ca != NULL) {
        err = parse_ca(ca, &issuer, msg);
        signer = issuer.key;
    }
    if (err == 0)
        err = fill_cert(cert, key, request, ca != NULL ? &issuer : NULL, msg);
    if (err == 0)
        err = sign_cert(cert, signer, msg);
    if (err == 0) {
        issue_append_cert(cert, &out->cert);
        issue_append_key(key, &out->key);
    }
    pair_close(&issuer);
    X509_free(cert);
    EVP_PKEY_free(key);
    return err;
}

int tls_issue(const struct tls_request *request, const struct tls_pair *ca,
              struct tls_pair *out, struct errmsg *msg)
{
    return issue_on_curve(request, ca, "P-256", out, msg);
}

/* ---- renewal ------------------------------------------------------------- */

/* The caller frees *out, which is NULL after an error. */
static int parse_first_cert(struct bytes text, X509 **out, struct errmsg *msg)
{
    STACK_OF(X509) *certs = sk_X509_new_null();
    int err;

    CHECK(certs != NULL);
    err = pem_read_authorities((struct pem_file){"certificate", text}, certs,
                               msg);
    *out = err == 0 ? sk_X509_shift(certs) : NULL;
    sk_X509_pop_free(certs, X509_free);
    return err;
}

static bool is_signed_by_namesake(X509 *cert, const struct pair *issuer)
{
    for (int i = 0; i < sk_X509_num(issuer->chain); i++) {
        const X509 *other = sk_X509_value(issuer->chain, i);

        if (X509_subject_name_cmp(other, issuer->cert) == 0 &&
            X509_verify(cert, X509_get0_pubkey(other)) == 1)
            return true;
    }
    return false;
}

int tls_inspect(struct bytes cert, const struct tls_pair *ca,
                struct tls_cert_facts *out, struct errmsg *msg)
{
    struct pair issuer = {0};
    X509 *parsed;
    int err = parse_first_cert(cert, &parsed, msg);

    if (err == 0 && ca != NULL)
        err = parse_ca(ca, &issuer, msg);
    if (err == 0)
        *out = (struct tls_cert_facts){
            .validity = {time_from_asn1(X509_get0_notBefore(parsed)),
                         time_from_asn1(X509_get0_notAfter(parsed))},
            .is_ca = X509_check_ca(parsed) != 0,
            .signed_by_ca = ca != NULL && X509_verify(parsed, issuer.key) == 1,
            .signed_by_replaced_ca = is_signed_by_namesake(parsed, &issuer)};
    ERR_clear_error();
    pair_close(&issuer);
    X509_free(parsed);
    return err;
}

bool tls_is_valid_for(struct bytes cert, const struct tls_list *hosts)
{
    X509 *parsed;
    bool is_valid = parse_first_cert(cert, &parsed, NULL) == 0;

    for (size_t i = 0; is_valid && i < hosts->n; i++)
        is_valid = is_valid_for(parsed, hosts->items[i]);
    X509_free(parsed);
    return is_valid;
}

void tls_visit_identity(struct bytes cert,
                        void (*visit)(void *arg,
                                      const struct tls_identity *identity),
                        void *arg)
{
    X509 *parsed;
    struct tls_identity *identity = parse_first_cert(cert, &parsed, NULL) == 0
                                        ? identity_new(parsed)
                                        : NULL;

    if (identity != NULL)
        visit(arg, identity);
    identity_free(identity);
    X509_free(parsed);
}

void tls_visit_hosts(struct bytes cert,
                     void (*visit)(void *arg, const char *host), void *arg)
{
    X509 *parsed;
    struct tls_identity *names = parse_first_cert(cert, &parsed, NULL) == 0
                                     ? identity_new(parsed)
                                     : NULL;

    for (size_t i = 0; names != NULL && i < names->dns_names.n; i++)
        visit(arg, names->dns_names.items[i]);
    for (size_t i = 0; names != NULL && i < names->ip_addresses.n; i++)
        visit(arg, names->ip_addresses.items[i]);
    identity_free(names);
    X509_free(parsed);
}

static void set_issuer(X509 *cert, X509 *issuer)
{
    int at = X509_get_ext_by_NID(cert, NID_authority_key_identifier, -1);
    X509V3_CTX ctx;

    CHECK(X509_set_issuer_name(cert, X509_get_subject_name(issuer)) == 1);
    if (at >= 0)
        X509_EXTENSION_free(X509_delete_ext(cert, at));
    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    if (X509_get_version(cert) == VERSION_3)
        add_issuer_key_id(cert, &ctx, issuer);
}

int tls_renew(struct bytes cert, const struct tls_pair *ca,
              struct tls_validity validity, const struct tls_list *hosts,
              struct buf *out, struct errmsg *msg)
{
    struct pair issuer = {0};
    X509 *copy;
    int err = parse_first_cert(cert, &copy, msg);

    if (err == 0)
        err = parse_ca(ca, &issuer, msg);
    if (err == 0) {
        set_issuer(copy, issuer.cert);
        set_serial(copy);
        set_times(copy, validity);
        add_hosts(copy, hosts);
        err = sign_cert(copy, issuer.key, msg);
    }
    if (err == 0)
        issue_append_cert(copy, out);
    pair_close(&issuer);
    X509_free(copy);
    return err;
}

/* ---- bundles of CAs ------------------------------------------------------ */

static bool bundle_has(STACK_OF(X509) * certs, const X509 *cert)
{
    for (int i = 0; i < sk_X509_num(certs); i++)
        if (X509_cmp(sk_X509_value(certs, i), cert) == 0)
            return true;
    return false;
}

bool tls_extend_bundle(struct buf *bundle, struct bytes cas)
{
    STACK_OF(X509) *present = sk_X509_new_null();
    STACK_OF(X509) *wanted = sk_X509_new_null();
    struct pem_file file = {"CA certificate",
                            bytes_of(bundle->data, bundle->len)};
    bool overlaps = false;
    int err;

    CHECK(present != NULL && wanted != NULL);
    err = pem_read_authorities(file, present, NULL);
    file.data = cas;
    if (err == 0)
        err = pem_read_authorities(file, wanted, NULL);
    for (int i = 0; err == 0 && i < sk_X509_num(wanted); i++) {
        X509 *cert = sk_X509_value(wanted, i);

        if (bundle_has(present, cert)) {
            overlaps = true;
            continue;
        }
        if (bundle->data[bundle->len - 1] != '\n')
            buf_append(bundle, "\n", 1);
        issue_append_cert(cert, bundle);
    }
    sk_X509_pop_free(present, X509_free);
    sk_X509_pop_free(wanted, X509_free);
    return overlaps;
}
