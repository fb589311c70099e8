/* Adapts the static build to its host before main runs. It must never load one of the
 * host's shared objects, which were built for another C library. */
#include "chorad/base/check.h"

#include <dlfcn.h>
#include <nss.h>
#include <openssl/crypto.h>

/* glibc loads every shared object through _dl_open: for dlopen, for the name service, for
 * iconv, and for international domain names. The linker redirects those calls here (see
 * cmake/Static.cmake), and each caller then behaves as if the file were missing. */
void *refuse_shared_object(void) __asm__("__wrap__dl_open");

void *refuse_shared_object(void)
{
    return NULL;
}

/* Only the sources "files" and "dns" are built into glibc. A host's nsswitch.conf may name
 * neither, or may end a lookup at a source that is unavailable. */
static void use_builtin_name_sources(void)
{
    static const char *const databases[] = {
        "aliases",  "ethers", "group",     "gshadow", "initgroups", "netgroup",
        "networks", "passwd", "protocols", "rpc",     "services",   "shadow"};

    CHECK(__nss_configure_lookup("hosts", "files dns") == 0);
    for (size_t i = 0; i < sizeof(databases) / sizeof(databases[0]); i++)
        CHECK(__nss_configure_lookup(databases[i], "files") == 0);
}

__attribute__((constructor)) static void adapt_to_host(void)
{
    /* This call loads nothing, but succeeds if a new glibc bypasses the redirection. */
    CHECK(dlopen(NULL, RTLD_NOW) == NULL);
    use_builtin_name_sources();
    /* openssl.cnf is not read, because it can load providers and engines. Only
     * the first call can set NO_ATEXIT, which main explains. */
    CHECK(OPENSSL_init_crypto(
              OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, NULL) == 1);
}
