/* Keeps distinct CA certificates unparsed, and finds them by the hash of their subject. */
#include "chorad/ca_set.h"

#include "chorad/base/check.h"
#include "chorad/base/crc32c.h"
#include "internal.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>

/* The issuers of further presented certificates are not looked up. */
#define ISSUERS_MAX 33
/* The most files with one hash that are tried in a directory that cannot be listed. */
#define HASH_FILES_MAX 16

struct ca_set_cert {
    uint8_t *der;
    size_t len;
    uint32_t crc;
    unsigned long subject_hash;
    bool has_trust_settings; /* OpenSSL's "TRUSTED CERTIFICATE" */
};

static size_t ca_count(const struct ca_set *set)
{
    return set->certs.len / sizeof(struct ca_set_cert);
}

static const struct ca_set_cert *ca_at(const struct ca_set *set, size_t i)
{
    return (const struct ca_set_cert *)(const void *)set->certs.data + i;
}

void ca_set_close(struct ca_set *set)
{
    for (size_t i = 0; i < ca_count(set); i++)
        free(ca_at(set, i)->der);
    buf_close(&set->certs);
    buf_close(&set->unlisted);
    *set = (struct ca_set){0};
}

/* ---- adding ---- */

/* Returns the hash that `openssl rehash` puts in a file's name. */
static unsigned long hash_name(const X509_NAME *name)
{
    return X509_NAME_hash_ex(name, NULL, NULL, NULL);
}

/* Returns the subject of a DER certificate (RFC 5280, 4.1), or NULL. Parsing the whole
 * certificate would take fifty times as long, because OpenSSL decodes its key. */
static X509_NAME *parse_subject(struct bytes der)
{
    /* The two outer sequences are entered. The serial number, the signature algorithm,
     * the issuer and the validity are skipped. */
    enum { ENTERED = 2, SKIPPED = 4 };
    const uint8_t *at = der.data;
    const uint8_t *end = der.data + der.len;

    for (int i = 0; i < ENTERED + SKIPPED;) {
        long len;
        int tag;
        int class;

        if ((ASN1_get_object(&at, &len, &tag, &class, end - at) & 0x80) != 0)
            return NULL;
        if (i >= ENTERED)
            at += len;
        /* The optional version does not count. */
        if (class != V_ASN1_CONTEXT_SPECIFIC)
            i++;
    }
    return d2i_X509_NAME(NULL, &at, end - at);
}

bool ca_set_add(struct ca_set *set, struct bytes der, bool has_trust_settings)
{
    struct ca_set_cert cert = {.len = der.len,
                               .crc = crc32c(0, der.data, der.len),
                               .has_trust_settings = has_trust_settings};
    X509_NAME *subject;

    for (size_t i = 0; i < ca_count(set); i++) {
        const struct ca_set_cert *known = ca_at(set, i);

        if (known->crc == cert.crc &&
            bytes_cmp(bytes_of(known->der, known->len), der) == 0)
            return true;
    }
    if (ca_count(set) == CA_SET_CERTS_MAX)
        return false;
    (void)ERR_set_mark();
    subject = parse_subject(der);
    if (subject != NULL) {
        cert.subject_hash = hash_name(subject);
        cert.der = memcpy(mem_alloc(der.len), der.data, der.len);
        buf_append(&set->certs, &cert, sizeof(cert));
    }
    X509_NAME_free(subject);
    (void)ERR_pop_to_mark();
    return true;
}

/* ---- using ---- */

/* Returns NULL if the certificate is malformed. */
static X509 *parse_set_cert(const struct ca_set_cert *cert)
{
    const uint8_t *at = cert->der;

    return cert->has_trust_settings ? d2i_X509_AUX(NULL, &at, (long)cert->len)
                                    : d2i_X509(NULL, &at, (long)cert->len);
}

/* A certificate with another name but the same hash is added too. That is harmless,
 * because it is a CA of the set. */
static bool add_with_hash(const struct ca_set *set, unsigned long hash,
                          X509_STORE *store)
{
    bool found = false;

    for (size_t i = 0; i < ca_count(set); i++) {
        X509 *cert = ca_at(set, i)->subject_hash == hash
                         ? parse_set_cert(ca_at(set, i))
                         : NULL;

        if (cert != NULL && X509_STORE_add_cert(store, cert) == 1)
            found = true;
        X509_free(cert);
    }
    return found;
}

/* Files that `openssl rehash` has named can be found without listing their directory. */
static void read_hash_files(struct ca_set *set, const char *dir,
                            unsigned long hash)
{
    bool exists = true;

    for (int i = 0; i < HASH_FILES_MAX && exists; i++) {
        char *path = mem_printf("%s/%08lx.%d", dir, hash, i);

        exists = ca_set_read_file(set, path);
        free(path);
    }
}

static bool add_with_name(const struct ca_set *set, const X509_NAME *name,
                          X509_STORE *store)
{
    const char *dirs = (const char *)set->unlisted.data;
    unsigned long hash = hash_name(name);
    struct ca_set hashed = {0};
    bool found = add_with_hash(set, hash, store);

    for (size_t at = 0; at < set->unlisted.len; at += strlen(dirs + at) + 1)
        read_hash_files(&hashed, dirs + at, hash);
    found = add_with_hash(&hashed, hash, store) || found;
    ca_set_close(&hashed);
    return found;
}

bool ca_set_add_anchors(const struct ca_set *set, X509 *leaf,
                        STACK_OF(X509) * presented, X509_STORE *store)
{
    bool found;

    (void)ERR_set_mark();
    found = add_with_name(set, X509_get_subject_name(leaf), store);
    found = add_with_name(set, X509_get_issuer_name(leaf), store) || found;
    for (int i = 0; i < sk_X509_num(presented) && i < ISSUERS_MAX; i++) {
        const X509 *cert = sk_X509_value(presented, i);

        found = add_with_name(set, X509_get_issuer_name(cert), store) || found;
    }
    (void)ERR_pop_to_mark();
    return found;
}

void ca_set_write_pem(const struct ca_set *set, struct buf *pem)
{
    BIO *out = BIO_new(BIO_s_mem());
    char *text;
    long len;

    CHECK(out != NULL);
    (void)ERR_set_mark();
    for (size_t i = 0; i < ca_count(set); i++) {
        X509 *cert = parse_set_cert(ca_at(set, i));

        if (cert != NULL && ca_at(set, i)->has_trust_settings)
            (void)PEM_write_bio_X509_AUX(out, cert);
        else if (cert != NULL)
            (void)PEM_write_bio_X509(out, cert);
        X509_free(cert);
    }
    (void)ERR_pop_to_mark();
    len = BIO_get_mem_data(out, &text);
    if (len > 0)
        buf_append(pem, text, (size_t)len);
    BIO_free(out);
}
