/* Adapts the static build to its host before main runs. It must never load one of the
 * host's shared objects, which were built for another C library. */
#include "chorad/base/check.h"

#include <nss.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <unistd.h>

/* Points OpenSSL to the host's CA certificates, because its built-in paths are
 * Debian's. Variables that are already set are kept. */
static void find_system_cas(void)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Ubuntu, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",   /* RHEL, Amazon Linux */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",                                 /* Alpine */
    };

    for (size_t i = 0; i < sizeof(bundles) / sizeof(bundles[0]); i++)
        if (access(bundles[i], R_OK) == 0)
            (void)setenv("SSL_CERT_FILE", bundles[i], 0);
    (void)setenv("SSL_CERT_DIR", "/etc/ssl/certs", 0);
}

__attribute__((constructor)) static void adapt_to_host(void)
{
    /* The "files" and "dns" sources are built into glibc. It would load a
     * shared object for any other source that nsswitch.conf names. */
    CHECK(__nss_configure_lookup("hosts", "files dns") == 0);
    CHECK(__nss_configure_lookup("services", "files") == 0);
    CHECK(__nss_configure_lookup("passwd", "files") == 0);
    /* openssl.cnf is not read, because it can load providers and engines. Only
     * the first call can set NO_ATEXIT, which main explains. */
    CHECK(OPENSSL_init_crypto(
              OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, NULL) == 1);
    find_system_cas();
}
