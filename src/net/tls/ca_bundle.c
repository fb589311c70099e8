/* Reads and rearranges the PEM text of CAs while one CA replaces another. */
#include "internal.h"

#include "chorad/base/check.h"

#include <openssl/err.h>
#include <openssl/pem.h>

/* The caller frees *out, even after an error. */
static int parse_ca_bundle(struct bytes text, STACK_OF(X509) * *out,
                           struct errmsg *msg)
{
    *out = sk_X509_new_null();
    CHECK(*out != NULL);
    return pem_read_authorities((struct pem_file){"CA certificate", text}, *out,
                                msg);
}

int tls_bundle_cas(struct bytes bundle, struct tls_ca_ids *out,
                   struct errmsg *msg)
{
    STACK_OF(X509) * certs;
    int err = parse_ca_bundle(bundle, &certs, msg);

    if (err == 0)
        *out = bundle_find_cas(certs, bundle_ca_id(sk_X509_value(certs, 0)));
    sk_X509_pop_free(certs, X509_free);
    return err;
}

int tls_bundle_signer(struct bytes bundle, struct buf *out, struct errmsg *msg)
{
    STACK_OF(X509) * certs;
    int err = parse_ca_bundle(bundle, &certs, msg);

    if (err == 0)
        issue_append_cert(sk_X509_value(certs, 0), out);
    sk_X509_pop_free(certs, X509_free);
    return err;
}

/* Appends the one of `keys` that fits `ca`, and returns whether there is one. */
static bool append_key_of(const X509 *ca, const struct buf *keys,
                          struct buf *out)
{
    static char no_password[] = "";
    BIO *bio = BIO_new_mem_buf(keys->data, (int)keys->len);
    bool fits = false;

    while (ca != NULL && bio != NULL && !fits) {
        EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, NULL, no_password);

        if (key == NULL)
            break;
        fits = X509_check_private_key(ca, key) == 1;
        if (fits)
            issue_append_key(key, out);
        EVP_PKEY_free(key);
    }
    BIO_free(bio);
    ERR_clear_error();
    return fits;
}

static void append_further_cas(STACK_OF(X509) * certs, const struct buf *keys,
                               struct tls_ca_choice choice,
                               struct tls_pair *out)
{
    uint32_t next = bundle_find_cas(certs, choice.signer).next;

    for (int i = 0; i < sk_X509_num(certs); i++) {
        X509 *ca = sk_X509_value(certs, i);
        uint32_t id = bundle_ca_id(ca);

        if (id == choice.signer || (id != 0 && id == choice.dropped))
            continue;
        issue_append_cert(ca, &out->cert);
        if (id != 0 && id == next)
            (void)append_key_of(ca, keys, &out->key);
    }
}

int tls_choose_cas(const struct tls_pair *cas, struct tls_ca_choice choice,
                   struct tls_pair *out, struct errmsg *msg)
{
    STACK_OF(X509) * certs;
    int err =
        parse_ca_bundle(bytes_of(cas->cert.data, cas->cert.len), &certs, msg);
    X509 *signer = bundle_find_by_id(certs, choice.signer);

    if (err == 0 && !append_key_of(signer, &cas->key, &out->key))
        err = err_set(msg, ERR_NOTFOUND, "the key of the CA %08x is missing",
                      (unsigned)choice.signer);
    if (err == 0)
        issue_append_cert(signer, &out->cert);
    if (err == 0 && !choice.is_alone)
        append_further_cas(certs, &cas->key, choice, out);
    sk_X509_pop_free(certs, X509_free);
    return err;
}
