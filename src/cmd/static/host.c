/* Adapts the static build to its host before main runs. It must never load one of the
 * host's shared objects, which were built for another C library. */
#include "chorad/base/check.h"

#include <nss.h>
#include <openssl/crypto.h>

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
}
