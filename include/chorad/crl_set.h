/* Finds the keys that revocation lists (CRLs) have withdrawn, for code that signs a key again.
 *
 * A list names a certificate by its issuer and its serial number. A renewal has another serial
 * number, so it would make the same key valid again. The lists' signatures and dates are not
 * checked, because a mistake here only prevents a renewal. Pure, and not thread-safe. */
#ifndef CHORAD_CRL_SET_H
#define CHORAD_CRL_SET_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#define CRL_FILE_BYTES_MAX ((size_t)64 << 20)

struct crl_set;

struct crl_set *crl_set_new(void);
/* Accepts NULL. */
void crl_set_free(struct crl_set *set);

/* Adds the lists in a file's content, which is PEM or DER. `path` is copied. ERR_INVALID: the
 * file has no list, or a damaged one. */
int crl_set_add_lists(struct crl_set *set, const char *path, struct bytes data,
                      struct errmsg *msg);
/* Adds the certificates in PEM text or DER, so that the set knows their keys. Ignores all else. */
void crl_set_add_certificates(struct crl_set *set, struct bytes data);

/* Returns the path of a list that names the first certificate of `cert`, or an added certificate
 * with the same key. Otherwise returns NULL. The set owns the path. */
const char *crl_set_find(const struct crl_set *set, struct bytes cert);

#endif
