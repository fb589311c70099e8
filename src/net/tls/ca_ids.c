/* Identifies CAs, and finds which CA of a bundle replaces which. */
#include "internal.h"

#include <openssl/x509v3.h>

static uint32_t id_of_key(const ASN1_OCTET_STRING *identifier)
{
    uint32_t id = 0;

    if (identifier == NULL || ASN1_STRING_length(identifier) < (int)sizeof(id))
        return 0;
    for (size_t i = 0; i < sizeof(id); i++)
        id = id << 8 | ASN1_STRING_get0_data(identifier)[i];
    return id;
}

uint32_t bundle_ca_id(X509 *ca)
{
    return id_of_key(X509_get0_subject_key_id(ca));
}

uint32_t bundle_issuer_id(X509 *cert)
{
    return id_of_key(X509_get0_authority_key_id(cert));
}

X509 *bundle_find_by_id(STACK_OF(X509) * bundle, uint32_t id)
{
    for (int i = 0; id != 0 && i < sk_X509_num(bundle); i++)
        if (bundle_ca_id(sk_X509_value(bundle, i)) == id)
            return sk_X509_value(bundle, i);
    return NULL;
}

struct tls_ca_ids bundle_find_cas(STACK_OF(X509) * bundle, uint32_t signer)
{
    const X509 *own = bundle_find_by_id(bundle, signer);
    struct tls_ca_ids cas = {.signer = signer};

    for (int i = 0; own != NULL && i < sk_X509_num(bundle); i++) {
        X509 *other = sk_X509_value(bundle, i);

        if (bundle_ca_id(other) == signer ||
            X509_subject_name_cmp(other, own) != 0)
            continue;
        if (ASN1_TIME_compare(X509_get0_notBefore(other),
                              X509_get0_notBefore(own)) > 0)
            cas.next = bundle_ca_id(other);
        else
            cas.previous = bundle_ca_id(other);
    }
    return cas;
}
