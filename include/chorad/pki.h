/* Keeps certificates and keys as files. The pair NAME in a directory consists of NAME.pem
 * and NAME.key. All functions block on disk I/O, and replace each file atomically. */
#ifndef CHORAD_PKI_H
#define CHORAD_PKI_H

#include "chorad/credentials.h"
#include "chorad/tls.h"

/* Certificates start this much earlier, for hosts whose clocks lag. */
#define PKI_BACKDATE_S 300
#define PKI_FILE_MAX_BYTES ((size_t)1 << 20)

/* Returns the period of a certificate that is issued now. */
struct tls_validity pki_period(int64_t lifetime_s);

/* Close `out` even after an error. During a rotation, a CA's files have two certificates and
 * can have two keys. The key of the first certificate then comes first in `out`. */
int pki_read(const char *dir, const char *name, struct tls_pair *out,
             struct errmsg *msg);
/* The same for the CA that signs clients' certificates. During a rotation, that is the new
 * one from the start, so that each client needs only one renewal. Sets *is_early if the CA
 * does not sign this host's own certificates yet. */
int pki_read_client_ca(const char *dir, struct tls_pair *out, bool *is_early,
                       struct errmsg *msg);
int pki_write(const char *dir, const char *name, const struct tls_pair *pair,
              struct errmsg *msg);

/* Creates a key and a certificate, and writes them. Without `ca`, it is self-signed. */
int pki_issue(const char *dir, const char *name,
              const struct tls_request *request, const struct tls_pair *ca,
              struct errmsg *msg);

/* Describes the certificate file at `path`. */
int pki_inspect(const char *path, const struct tls_pair *ca,
                struct tls_cert_facts *out, struct errmsg *msg);
/* Replaces the certificate file at `path`, and adds `hosts` to its names. Its key stays the
 * same, so a reader never sees a certificate and a key that do not match. */
int pki_renew(const char *path, const struct tls_pair *ca, int64_t lifetime_s,
              const struct tls_list *hosts, struct errmsg *msg);

/* ---- client.c: the certificates of clients ---- */

/* Checks that the name fits into a certificate. */
int pki_check_client_name(const char *user, struct errmsg *msg);
/* Issues the certificate that `record` describes, and sets its times and its CA. */
int pki_issue_client(const char *dir, const char *name,
                     struct certificate_record *record, int64_t lifetime_s,
                     const struct tls_pair *ca, struct errmsg *msg);
/* Pure. The user is borrowed, and is empty if the certificate names none. */
struct certificate_record pki_client_record(
    const struct tls_identity *identity);
/* The same for a file. Returns false if it has no certificate of a user. */
bool pki_read_client(const char *path, struct arena *arena,
                     struct certificate_record *out);
/* Returns whether the pair's key fits its certificate, and `ca` has signed that. */
bool pki_is_signed_pair(const char *dir, const char *name,
                        const struct tls_pair *ca);

#endif
