/* Chooses the CAs of a libcurl transfer. libcurl reads only a configured CA file. The
 * system's CAs are added during each handshake, so plain HTTP and reused connections do not
 * pay for them, and a CA that is installed later needs no restart. */
#include "chorad/libcurl.h"

#include "chorad/ca_set.h"

#include <openssl/ssl.h>

#define SET_TRUST(option, value)                                               \
    (libcurl.curl_easy_setopt(easy, option, value) == CURLE_OK)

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

/* A CA file applies to the server, but not to an HTTPS proxy before it. libcurl does not
 * tell which of the two a handshake is with. Only the proxy's store is empty, because a
 * CA file without certificates fails the transfer. */
static int verify_proxy_with_system_cas(X509_STORE_CTX *ctx, void *arg)
{
    X509_STORE *store = X509_STORE_CTX_get0_store(ctx);

    return sk_X509_OBJECT_num(X509_STORE_get0_objects(store)) == 0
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
    const char *none = NULL;

    if (ca_file != NULL && ca_file[0] == '\0')
        ca_file = NULL;
    keeps_system_cas = keeps_system_cas || ca_file == NULL;
    /* With another TLS library, libcurl's built-in locations stand in for the system's. */
    if (!libcurl.has_same_openssl)
        return (ca_file == NULL || SET_TRUST(CURLOPT_CAINFO, ca_file)) &&
               (keeps_system_cas || SET_TRUST(CURLOPT_CAPATH, none));
    /* A cached store would carry the system's CAs into transfers that exclude them. */
    return SET_TRUST(CURLOPT_CA_CACHE_TIMEOUT, 0L) &&
           SET_TRUST(CURLOPT_CAINFO, ca_file) &&
           SET_TRUST(CURLOPT_CAPATH, none) &&
           SET_TRUST(CURLOPT_PROXY_CAINFO, none) &&
           SET_TRUST(CURLOPT_PROXY_CAPATH, none) &&
           SET_TRUST(CURLOPT_SSL_CTX_FUNCTION,
                     keeps_system_cas ? trust_system_cas
                                      : trust_system_cas_for_proxy);
}
