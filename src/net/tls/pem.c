/* Parses certificates and CRLs from PEM blocks, and CRLs also from DER. The
 * errors for malformed ones are modeled on those of Go's crypto/x509, which
 * operators search for. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"

#include <openssl/err.h>
#include <string.h>
#include <time.h>

bool pem_is_key_type(const char *type)
{
    static const char end[] = "PRIVATE KEY";
    size_t len = strlen(type);

    return len >= sizeof(end) - 1 &&
           strcmp(type + len - (sizeof(end) - 1), end) == 0;
}

/* ---- certificates -------------------------------------------------------- */

static bool enter_sequence(const uint8_t **at, long *len)
{
    int tag;
    int class;

    return (ASN1_get_object(at, len, &tag, &class, *len) & 0x80) == 0 &&
           tag == V_ASN1_SEQUENCE;
}

/* Returns the part to name in "x509: malformed ...". It is "tbs certificate",
 * as in Go, if the outer SEQUENCE is valid but does not begin with another
 * one. */
static const char *malformed_part(const uint8_t *der, long len)
{
    if (!enter_sequence(&der, &len))
        return "certificate";
    return enter_sequence(&der, &len) ? "certificate" : "tbs certificate";
}

int pem_add_cert(const struct pem_reader *reader, STACK_OF(X509) * out,
                 struct errmsg *msg)
{
    const uint8_t *at = reader->der.data;
    X509 *cert = d2i_X509(NULL, &at, (long)reader->der.len);
    int err;

    if (cert != NULL) {
        CHECK(sk_X509_push(out, cert) > 0);
        return 0;
    }
    err = err_set(msg, ERR_INVALID, "x509: malformed %s (block type \"%s\")",
                  malformed_part(reader->der.data, (long)reader->der.len),
                  reader->type);
    ERR_clear_error();
    return pem_wrap_error(reader, err, msg);
}

int pem_read_authorities(struct pem_file file, STACK_OF(X509) * out,
                         struct errmsg *msg)
{
    struct pem_reader reader = {.rest = file.data};
    bool found;
    int err = pem_next(&reader, &found, msg);

    while (err == 0 && found) {
        /* As in etcd, every block is parsed as a certificate, whatever its
         * type. */
        err = pem_add_cert(&reader, out, msg);
        if (err == 0)
            err = pem_next(&reader, &found, msg);
    }
    pem_close(&reader);
    /* Reject a file without PEM blocks. etcd would start with it, and then
     * refuse every client. */
    if (err == 0 && reader.blocks_n == 0)
        err = err_set(msg, ERR_INVALID, "no PEM certificate found%s",
                      pem_format_hint(file.data));
    if (err < 0)
        return err_wrap(msg, err, "%s", file.path);
    if (reader.suspect_line > 0)
        log_warn("ignored binary data or a damaged PEM block in the CA file",
                 LOG_STR("path", file.path),
                 LOG_U64("line", reader.suspect_line));
    return 0;
}

/* ---- CRLs ---------------------------------------------------------------- */

/* Several CRLs may be concatenated. */
static int read_der_crls(struct bytes in, STACK_OF(X509_CRL) * out,
                         struct errmsg *msg)
{
    do {
        const uint8_t *at = in.data;
        X509_CRL *crl =
            in.len > 0 ? d2i_X509_CRL(NULL, &at, (long)in.len) : NULL;

        if (crl == NULL) {
            ERR_clear_error();
            return err_set(msg, ERR_INVALID, "x509: malformed crl");
        }
        CHECK(sk_X509_CRL_push(out, crl) > 0);
        in = bytes_of(at, in.len - (size_t)(at - in.data));
    } while (in.len > 0);
    return 0;
}

/* Certificates, private keys and key parameters may share the file. Any other
 * block must be a CRL. */
static int read_pem_crls(struct pem_reader *reader, STACK_OF(X509_CRL) * out,
                         struct errmsg *msg)
{
    for (;;) {
        bool found;
        int err = pem_next(reader, &found, msg);

        if (err < 0 || !found)
            return err;
        if (strstr(reader->type, PEM_TYPE_CERT) != NULL ||
            strstr(reader->type, "PARAMETERS") != NULL ||
            pem_is_key_type(reader->type))
            continue;
        err = read_der_crls(bytes_of(reader->der.data, reader->der.len), out,
                            msg);
        if (err < 0)
            return pem_wrap_error(reader, err, msg);
    }
}

/* Accepts DER and PEM, because CAs publish both. etcd 3.6 and 3.7 read only
 * DER. */
int pem_read_crls(struct pem_file file, STACK_OF(X509_CRL) * out,
                  struct errmsg *msg)
{
    struct pem_reader reader = {.rest = file.data};
    int err;

    /* DER starts with a SEQUENCE that has a long-form length or begins with
     * another SEQUENCE. */
    if (file.data.len > 2 && file.data.data[0] == 0x30 &&
        (file.data.data[1] >= 0x80 || file.data.data[2] == 0x30)) {
        err = read_der_crls(file.data, out, msg);
        return err < 0 ? err_wrap(msg, err, "%s: DER CRL %d", file.path,
                                  sk_X509_CRL_num(out) + 1)
                       : 0;
    }
    err = read_pem_crls(&reader, out, msg);
    pem_close(&reader);
    if (err == 0 && sk_X509_CRL_num(out) == 0)
        err = err_set(msg, ERR_INVALID, "x509: malformed crl%s",
                      pem_format_hint(file.data));
    if (err == 0 && reader.suspect_line > 0)
        err = err_set(msg, ERR_INVALID,
                      "line %zu has binary data or a damaged PEM block, which "
                      "may hide a CRL; keep only complete PEM blocks",
                      reader.suspect_line);
    return err < 0 ? err_wrap(msg, err, "%s", file.path) : 0;
}

int64_t time_from_asn1(const ASN1_TIME *time)
{
    struct tm tm;

    if (time == NULL || ASN1_TIME_to_tm(time, &tm) != 1)
        return 0;
    return (int64_t)timegm(&tm);
}
