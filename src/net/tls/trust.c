/* Summarizes the CAs and the revocations in use, so that members can be compared. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/crc32c.h"

static bool repeats_earlier_ca(STACK_OF(X509) * cas, int index)
{
    for (int i = 0; i < index; i++)
        if (X509_cmp(sk_X509_value(cas, i), sk_X509_value(cas, index)) == 0)
            return true;
    return false;
}

static void add_trusted_ca(struct tls_trust *trust, X509 *ca)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned len;

    CHECK(X509_digest(ca, EVP_sha256(), digest, &len) == 1);
    trust->entries++;
    trust->digest += crc32c(0, digest, len);
}

/* Only the serial numbers count, so a list that was merely issued again stays equal. */
static void add_revoked_serials(struct tls_trust *trust, X509_CRL *crl)
{
    STACK_OF(X509_REVOKED) *revoked = X509_CRL_get_REVOKED(crl);

    for (int i = 0; i < sk_X509_REVOKED_num(revoked); i++) {
        const ASN1_INTEGER *serial =
            X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(revoked, i));

        trust->entries++;
        trust->digest += crc32c(0, ASN1_STRING_get0_data(serial),
                                (size_t)ASN1_STRING_length(serial));
    }
}

void trust_summarize(struct context *context)
{
    for (int i = 0; i < sk_X509_num(context->authorities); i++)
        if (!repeats_earlier_ca(context->authorities, i))
            add_trusted_ca(&context->trusted,
                           sk_X509_value(context->authorities, i));
    for (int i = 0; i < sk_X509_CRL_num(context->crls); i++)
        add_revoked_serials(&context->revoked,
                            sk_X509_CRL_value(context->crls, i));
}
