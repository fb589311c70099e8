/* Finds the system's CAs. Every TLS client and server of chorad uses them unless a CA
 * file is configured. They are the PEM certificates in these places, as in Go:
 *
 *  - the file SSL_CERT_FILE, or else the distribution's bundle, and
 *  - all files in the colon-separated directories of SSL_CERT_DIR, or else in
 *    /etc/ssl/certs and /etc/pki/tls/certs.
 *
 * Where a variable is unset or empty, OpenSSL's built-in location is read as well.
 *
 * Reading never fails. It skips damaged PEM blocks, and everything that is not a readable
 * regular file, but SSL_CERT_FILE may be a pipe. It blocks on disk I/O, and takes a few milliseconds on a usual host,
 * because a certificate is parsed only when it is needed. */
#ifndef CHORAD_CA_SET_H
#define CHORAD_CA_SET_H

#include "chorad/base/mem.h"

#include <openssl/x509.h>
#include <stdbool.h>

/* What exceeds a limit is skipped, with one warning per process. */
#define CA_SET_FILE_BYTES_MAX ((size_t)16 << 20)
#define CA_SET_BYTES_MAX ((size_t)128 << 20)
#define CA_SET_FILES_MAX 65536
#define CA_SET_CERTS_MAX 16384

/* Distinct certificates. Zeroed memory is an empty set. Not thread-safe. */
struct ca_set {
    struct buf certs; /* of struct ca_set_cert */
    /* Directories that could not be listed in full, each followed by a NUL. */
    struct buf unlisted;
    size_t files_read;
    size_t bytes_read;
};

void ca_set_close(struct ca_set *set);

/* Adds the system's CAs. */
void ca_set_read_system(struct ca_set *set);
/* Adds the distribution's bundle, whatever SSL_CERT_FILE is. Returns false if there is
 * none. */
bool ca_set_read_default_bundle(struct ca_set *set);
/* Adds one file, and returns whether it could be read. */
bool ca_set_read_file(struct ca_set *set, const char *path);
/* Adds the files in a colon-separated list of directories. */
void ca_set_read_dirs(struct ca_set *set, const char *dirs);

/* Adds to `store` the certificates of the set that a path from `leaf` can end with: those
 * that have the name of the leaf, of its issuer, or of the issuer of a certificate in
 * `presented`, which may be NULL. Returns whether the set has any. */
bool ca_set_add_anchors(const struct ca_set *set, X509 *leaf,
                        STACK_OF(X509) * presented, X509_STORE *store);

/* Appends all valid certificates as PEM. This parses them, at about 0.3 ms each. */
void ca_set_write_pem(const struct ca_set *set, struct buf *pem);

#endif
