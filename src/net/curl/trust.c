/* Chooses the CAs of a libcurl transfer. libcurl reads only a configured CA file. The
 * system's CAs are added during each handshake, so plain HTTP and reused connections do not
 * pay for them, and a CA that is installed later needs no restart. */
#include "chorad/libcurl.h"

#include "chorad/ca_set.h"

#include <openssl/ssl.h>

#define SET_TRUST(option, value)                                               \
    (libcurl.curl_easy_setopt(easy, option, value) == CURLE_OK)

/* From libcurl 8.21 on, a NULL option selects the built-in location instead of none. Nothing can
 * be created in this "directory". */
#define NO_CA_DIR "/dev/null"

/* libcurl refuses an empty list of CAs. This unsigned CRL without an issuer counts as an entry,
 * but makes it trust nothing, and replaces the built-in file. */
static char no_cas[] = "-----BEGIN X509 CRL-----\n"
                       "MCQwGDAFBgMrZXAwABcNMDAwMTAxMDAwMDAwWjAFBgMrZXADAQA=\n"
                       "-----END X509 CRL-----\n";

/* libcurl's built-in locations count too. It ignores SSL_CERT_FILE and SSL_CERT_DIR, so
 * setting them does not remove those CAs. */
static int verify_with_system_cas(X509_STORE_CTX *ctx, void *arg)
{
    struct ca_set set = {0};

    (void)arg;
    ca_set_read_system(&set);
    if (libcurl.default_ca_file != NULL)
        (void)ca_set_read_file(&set, libcurl.default_ca_file);
    if (libcurl.default_ca_dir != NULL)
        ca_set_read_dirs(&set, libcurl.default_ca_dir);
    (void)ca_set_add_anchors(&set, X509_STORE_CTX_get0_cert(ctx),
                             X509_STORE_CTX_get0_untrusted(ctx),
                             X509_STORE_CTX_get0_store(ctx));
    ca_set_close(&set);
    return X509_verify_cert(ctx) == 1;
}

static bool has_only_no_cas(X509_STORE *store)
{
    STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);
    const X509_CRL *crl =
        sk_X509_OBJECT_num(objects) == 1
            ? X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, 0))
            : NULL;

    return crl != NULL && X509_NAME_entry_count(X509_CRL_get_issuer(crl)) == 0;
}

/* A CA file applies to the server, but not to an HTTPS proxy before it. libcurl does not
 * tell which of the two a handshake is with. Only the proxy's store has `no_cas`. */
static int verify_proxy_with_system_cas(X509_STORE_CTX *ctx, void *arg)
{
    return has_only_no_cas(X509_STORE_CTX_get0_store(ctx))
               ? verify_with_system_cas(ctx, arg)
               : X509_verify_cert(ctx) == 1;
}

static CURLcode trust_system_cas(CURL *easy, void *ssl_ctx, void *arg)
{
    (void)easy;
    SSL_CTX_set_cert_verify_callback(ssl_ctx, verify_with_system_cas, arg);
    return CURLE_OK;
}

static CURLcode trust_system_cas_for_proxy(CURL *easy, void *ssl_ctx, void *arg)
{
    (void)easy;
    SSL_CTX_set_cert_verify_callback(ssl_ctx, verify_proxy_with_system_cas,
                                     arg);
    return CURLE_OK;
}

bool libcurl_set_cas(CURL *easy, const char *ca_file, bool keeps_system_cas)
{
    struct curl_blob none = {no_cas, sizeof(no_cas) - 1, CURL_BLOB_NOCOPY};

    if (ca_file != NULL && ca_file[0] == '\0')
        ca_file = NULL;
    keeps_system_cas = keeps_system_cas || ca_file == NULL;
    /* With another TLS library, libcurl's built-in locations stand in for the system's. */
    if (!libcurl.has_same_openssl)
        return (ca_file == NULL || SET_TRUST(CURLOPT_CAINFO, ca_file)) &&
               (keeps_system_cas || SET_TRUST(CURLOPT_CAPATH, NO_CA_DIR));
    /* A cached store would carry the system's CAs into transfers that exclude them. */
    return SET_TRUST(CURLOPT_CA_CACHE_TIMEOUT, 0L) &&
           SET_TRUST(CURLOPT_CAINFO, ca_file) &&
           SET_TRUST(CURLOPT_CAINFO_BLOB, ca_file == NULL ? &none : NULL) &&
           SET_TRUST(CURLOPT_CAPATH, NO_CA_DIR) &&
           SET_TRUST(CURLOPT_PROXY_CAINFO_BLOB, &none) &&
           SET_TRUST(CURLOPT_PROXY_CAPATH, NO_CA_DIR) &&
           SET_TRUST(CURLOPT_SSL_CTX_FUNCTION,
                     keeps_system_cas ? trust_system_cas
                                      : trust_system_cas_for_proxy);
}
