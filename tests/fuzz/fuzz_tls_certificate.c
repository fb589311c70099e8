/* A client's certificate, as DER: its names, and which hosts they match. */
#include "net/tls/internal.h"

#include "chorad/base/check.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *at = data;
    X509 *cert = d2i_X509(NULL, &at, (long)size);
    struct tls_identity *identity = cert != NULL ? identity_new(cert) : NULL;
    struct errmsg msg = {""};

    ERR_clear_error();
    X509_free(cert);
    if (identity == NULL)
        return 0;
    for (size_t i = 0; i < identity->ip_addresses.n; i++)
        CHECK(names_check_host(identity, identity->ip_addresses.items[i],
                               &msg) == 0);
    for (size_t i = 0; i < identity->dns_names.n; i++)
        (void)names_check_host(identity, identity->dns_names.items[i], &msg);
    (void)names_check_host(identity, identity->common_name, &msg);
    (void)names_check_host(identity, "a.example", &msg);
    (void)names_check_host(identity, "10.0.0.1", &msg);
    identity_free(identity);
    return 0;
}
