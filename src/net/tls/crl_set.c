/* Matches keys against revocation lists, through the certificates that those list. */
#include "chorad/crl_set.h"

#include "internal.h"

#include "chorad/base/check.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

struct crl_set {
    STACK_OF(X509_CRL) * lists;
    struct buf paths; /* of const char *, one for each list */
    STACK_OF(X509) * certs;
    struct arena arena;
};

struct crl_set *crl_set_new(void)
{
    struct crl_set *set = mem_zalloc(sizeof(*set));

    set->lists = sk_X509_CRL_new_null();
    set->certs = sk_X509_new_null();
    CHECK(set->lists != NULL);
    CHECK(set->certs != NULL);
    return set;
}

void crl_set_free(struct crl_set *set)
{
    if (set == NULL)
        return;
    sk_X509_CRL_pop_free(set->lists, X509_CRL_free);
    sk_X509_pop_free(set->certs, X509_free);
    buf_close(&set->paths);
    arena_close(&set->arena);
    free(set);
}

int crl_set_add_lists(struct crl_set *set, const char *path, struct bytes data,
                      struct errmsg *msg)
{
    STACK_OF(X509_CRL) *lists = sk_X509_CRL_new_null();
    int err;

    CHECK(lists != NULL);
    err = pem_read_crls((struct pem_file){path, data}, lists, msg);
    while (sk_X509_CRL_num(lists) > 0) {
        const char *copy = arena_strdup(&set->arena, path);

        CHECK(sk_X509_CRL_push(set->lists, sk_X509_CRL_shift(lists)) > 0);
        buf_append(&set->paths, (const void *)&copy, sizeof(copy));
    }
    sk_X509_CRL_free(lists);
    return err;
}

static void collect_certificates(struct bytes data, STACK_OF(X509) * out)
{
    struct pem_reader reader = {.rest = data};
    const uint8_t *at = data.data;
    X509 *cert = data.len > 0 ? d2i_X509(NULL, &at, (long)data.len) : NULL;
    struct errmsg ignored = {""};
    bool found;

    if (cert != NULL)
        CHECK(sk_X509_push(out, cert) > 0);
    while (cert == NULL && pem_next(&reader, &found, &ignored) == 0 && found)
        if (strcmp(reader.type, PEM_TYPE_CERT) == 0 &&
            pem_add_cert(&reader, out, &ignored) < 0)
            break;
    pem_close(&reader);
    ERR_clear_error();
}

void crl_set_add_certificates(struct crl_set *set, struct bytes data)
{
    collect_certificates(data, set->certs);
}

static const char *find_list_of(const struct crl_set *set, X509 *cert)
{
    const char *const *paths = (const void *)set->paths.data;
    X509_REVOKED *entry;

    for (int i = 0; i < sk_X509_CRL_num(set->lists); i++)
        if (X509_CRL_get0_by_cert(sk_X509_CRL_value(set->lists, i), &entry,
                                  cert) == 1)
            return paths[i];
    return NULL;
}

const char *crl_set_find(const struct crl_set *set, struct bytes cert)
{
    STACK_OF(X509) *parsed = sk_X509_new_null();
    const char *path = NULL;
    X509 *first;

    CHECK(parsed != NULL);
    collect_certificates(cert, parsed);
    first = sk_X509_value(parsed, 0);
    if (first != NULL)
        path = find_list_of(set, first);
    for (int i = 0;
         first != NULL && path == NULL && i < sk_X509_num(set->certs); i++) {
        X509 *other = sk_X509_value(set->certs, i);

        if (ASN1_STRING_cmp(X509_get0_pubkey_bitstr(first),
                            X509_get0_pubkey_bitstr(other)) == 0)
            path = find_list_of(set, other);
    }
    sk_X509_pop_free(parsed, X509_free);
    ERR_clear_error();
    return path;
}
