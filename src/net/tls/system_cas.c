/* Decides which files hold the system's CAs, and caches them for the TLS sessions. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/units.h"

#include <pthread.h>
#include <stdlib.h>

#define DEFAULT_CA_DIR "/etc/ssl/certs"
/* Callers with unknown certificates cause at most one read of the files in this time. */
#define CA_CACHE_NS NS_PER_S

/* The list and its order are those of Go's crypto/x509. */
bool ca_set_read_default_bundle(struct ca_set *set)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Ubuntu, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",   /* RHEL, Amazon Linux */
        "/etc/ssl/ca-bundle.pem",             /* SUSE */
        "/etc/pki/tls/cacert.pem",            /* OpenELEC */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
        "/etc/ssl/cert.pem",                                 /* Alpine */
    };

    for (size_t i = 0; i < sizeof(bundles) / sizeof(bundles[0]); i++)
        if (ca_set_read_file(set, bundles[i]))
            return true;
    return false;
}

void ca_set_read_system(struct ca_set *set)
{
    const char *file = getenv("SSL_CERT_FILE");
    const char *dirs = getenv("SSL_CERT_DIR");

    if (file != NULL && file[0] != '\0') {
        if (!ca_set_read_file(set, file))
            ca_set_read_piped(set);
    } else {
        (void)ca_set_read_default_bundle(set);
        (void)ca_set_read_file(set, X509_get_default_cert_file());
    }
    if (dirs != NULL && dirs[0] != '\0') {
        ca_set_read_dirs(set, dirs);
        return;
    }
    ca_set_read_dirs(set, DEFAULT_CA_DIR ":/etc/pki/tls/certs");
    if (!file_is_same(DEFAULT_CA_DIR, X509_get_default_cert_dir()))
        ca_set_read_dirs(set, X509_get_default_cert_dir());
}

void system_cas_init(struct system_cas *cas)
{
    *cas = (struct system_cas){0};
    (void)pthread_mutex_init(&cas->lock, NULL);
}

void system_cas_close(struct system_cas *cas)
{
    ca_set_close(&cas->set);
    (void)pthread_mutex_destroy(&cas->lock);
}

bool system_cas_add_anchors(struct system_cas *cas,
                            const struct chain_query *query)
{
    bool found;

    (void)pthread_mutex_lock(&cas->lock);
    if (clock_mono_ns() >= cas->stale_ns) {
        ca_set_close(&cas->set);
        ca_set_read_system(&cas->set);
        cas->stale_ns = clock_mono_ns() + CA_CACHE_NS;
    }
    found = ca_set_add_anchors(&cas->set, query->leaf, query->presented,
                               query->store);
    (void)pthread_mutex_unlock(&cas->lock);
    return found;
}
