/* Verifies the signatures of CRLs and checks certificates against them. A CRL
 * whose next update is overdue stays in force: refusing every certificate
 * instead would turn a missed update into an outage.
 *
 * A CRL that names a trusted CA stays in force even if another key has signed
 * it, which is the case after that CA was replaced. Refusing the CRL would stop
 * the member, and ignoring it could admit a revoked certificate. */
#include "internal.h"

#include "chorad/base/log.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

static bool is_signed_by(X509_CRL *crl, const X509 *issuer)
{
    EVP_PKEY *key = X509_get0_pubkey(issuer);
    bool good = key != NULL && X509_CRL_verify(crl, key) == 1;

    ERR_clear_error();
    return good;
}

/* ---- when loading ---------------------------------------------------- */

enum found { FOUND_NONE, FOUND_OTHER, FOUND_SIGNER };

/* Looks for a CA that has signed the CRL. Every CA with the issuer's name is
 * tried, because a CA that has changed its key appears twice. */
static enum found find_signer(X509_CRL *crl, STACK_OF(X509) * authorities)
{
    enum found found = FOUND_NONE;

    for (int i = 0; i < sk_X509_num(authorities); i++) {
        const X509 *authority = sk_X509_value(authorities, i);

        if (X509_NAME_cmp(X509_CRL_get_issuer(crl),
                          X509_get_subject_name(authority)) != 0)
            continue;
        if (is_signed_by(crl, authority))
            return FOUND_SIGNER;
        found = FOUND_OTHER;
    }
    return found;
}

void crls_warn_of_signers(STACK_OF(X509_CRL) * crls,
                          STACK_OF(X509) * authorities, const char *file)
{
    for (int i = 0; i < sk_X509_CRL_num(crls); i++) {
        X509_CRL *crl = sk_X509_CRL_value(crls, i);
        enum found found = find_signer(crl, authorities);
        char issuer[256];

        if (found == FOUND_SIGNER)
            continue;
        (void)X509_NAME_oneline(X509_CRL_get_issuer(crl), issuer,
                                sizeof(issuer));
        if (found == FOUND_OTHER)
            log_warn("CRL is not signed by the trusted CA of that name; its "
                     "serial numbers are still refused",
                     LOG_STR("path", file), LOG_STR("issuer", issuer),
                     LOG_STR("remedy", "if the CA was replaced, remove the "
                                       "CRL, or sign one with the new CA"));
        /* The issuer may be an intermediate CA that clients present. Without a
         * CA file there is nothing to compare with, so no warning is logged. */
        else if (sk_X509_num(authorities) > 0)
            log_warn("CRL issuer is not in the CA file; the CRL applies only "
                     "to chains that present this issuer",
                     LOG_STR("path", file), LOG_STR("issuer", issuer));
    }
}

/* ---- in a handshake ------------------------------------------------------ */

/* True if `crl` lists `cert`, and either names a trusted CA or is signed by
 * `issuer`, which may be an intermediate that only the chain has. Signatures are
 * verified last, because that is slow for a long list. */
static bool is_revoked(X509_CRL *crl, X509 *cert, const X509 *issuer,
                       STACK_OF(X509) * authorities)
{
    X509_REVOKED *entry;

    return X509_NAME_cmp(X509_CRL_get_issuer(crl),
                         X509_get_issuer_name(cert)) == 0 &&
           X509_CRL_get0_by_cert(crl, &entry, cert) == 1 &&
           (is_signed_by(crl, issuer) ||
            find_signer(crl, authorities) != FOUND_NONE);
}

static int refuse_revoked(const X509 *cert, struct errmsg *msg)
{
    BIGNUM *serial = ASN1_INTEGER_to_BN(X509_get0_serialNumber(cert), NULL);
    char *hex = serial != NULL ? BN_bn2hex(serial) : NULL;
    int err;

    /* etcd prints the serial number in lower-case hex. */
    for (char *c = hex; c != NULL && *c != '\0'; c++)
        *c = *c >= 'A' && *c <= 'F' ? (char)(*c | 0x20) : *c;
    err = err_set(msg, ERR_INVALID, "transport: certificate serial %s revoked",
                  hex != NULL ? hex : "?");
    OPENSSL_free(hex);
    BN_free(serial);
    return err;
}

int crls_check_chain(const struct context *context, STACK_OF(X509) * chain,
                     struct errmsg *msg)
{
    STACK_OF(X509_CRL) *crls = context->crls;
    int certs_n = sk_X509_num(chain);

    /* Check the whole chain: revoking an intermediate invalidates the
     * certificates that it has signed. */
    for (int i = 0; i < certs_n; i++) {
        X509 *cert = sk_X509_value(chain, i);
        /* The last certificate is self-signed or directly trusted. */
        const X509 *issuer = sk_X509_value(chain, i + 1 < certs_n ? i + 1 : i);

        for (int j = 0; j < sk_X509_CRL_num(crls); j++)
            if (is_revoked(sk_X509_CRL_value(crls, j), cert, issuer,
                           context->authorities))
                return refuse_revoked(cert, msg);
    }
    return 0;
}
