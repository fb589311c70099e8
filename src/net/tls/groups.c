/* Chooses the key exchange groups: those of Go 1.26's defaults, in the same
 * order, that OpenSSL's active providers implement. ML-KEM needs OpenSSL 3.5,
 * and X25519 may be unavailable in FIPS mode. */
#include "internal.h"

#include "chorad/base/check.h"

#include <openssl/err.h>

/* From OpenSSL 3.5 on, "*" makes a client send a key share for the group. The
 * second share saves a round trip with a server that lacks ML-KEM. */
static const char *const groups[] = {
    "*X25519MLKEM768",
    "SecP256r1MLKEM768",
    "SecP384r1MLKEM1024",
    "*X25519",
    "P-256",
    "P-384",
    "P-521",
};

void groups_set(SSL_CTX *ctx)
{
    struct buf list = {0};

    for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
        const char *name = groups[i];

        if (name[0] == '*' && SSL_CTX_set1_groups_list(ctx, name) != 1)
            name++;
        if (SSL_CTX_set1_groups_list(ctx, name) == 1)
            buf_printf(&list, "%s%s", list.len > 0 ? ":" : "", name);
    }
    /* If the providers have none of them, OpenSSL's defaults stay. */
    if (list.len > 0) {
        buf_append(&list, "", 1);
        CHECK(SSL_CTX_set1_groups_list(ctx, (char *)list.data) == 1);
    }
    buf_close(&list);
    ERR_clear_error();
}
