/* Reads the input as a CA file, as one of the system's CA files, as a CRL file and as a key pair. */
#include "net/tls/internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pem_file file = {"file", bytes_of(data, size)};
    STACK_OF(X509_CRL) *crls = sk_X509_CRL_new_null();
    STACK_OF(X509) *certs = sk_X509_new_null();
    struct errmsg msg = {""};
    struct ca_set system = {0};
    struct buf pem = {0};
    struct pair pair;

    log_set_level(LOG_ERROR);
    if (pem_read_authorities(file, certs, &msg) == 0)
        CHECK(sk_X509_num(certs) > 0);
    (void)ca_set_add_pem(&system, bytes_of(data, size), true);
    if (size > 0)
        (void)ca_set_add(&system, bytes_of(data, size), false);
    ca_set_write_pem(&system, &pem);
    ca_set_close(&system);
    buf_close(&pem);
    if (pem_read_crls(file, crls, &msg) == 0)
        CHECK(sk_X509_CRL_num(crls) > 0);
    if (pair_parse(&pair, file, file, &msg) == 0)
        CHECK(pair.cert != NULL && pair.key != NULL);
    pair_close(&pair);
    sk_X509_CRL_pop_free(crls, X509_CRL_free);
    sk_X509_pop_free(certs, X509_free);
    return 0;
}
