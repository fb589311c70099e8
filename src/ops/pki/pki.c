/* Reads, writes and renews the files of certificates and keys. */
#include "chorad/pki.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"

#include <stdlib.h>

struct tls_validity pki_period(int64_t lifetime_s)
{
    int64_t now_s = clock_wall_s();

    return (struct tls_validity){now_s - PKI_BACKDATE_S, now_s + lifetime_s};
}

/* Puts the signer, or else the next CA, and its key first. Returns false, and changes nothing,
 * if the pair has no rotation in progress or lacks that key. */
static bool lead_with_ca(struct tls_pair *pair, bool takes_next)
{
    struct tls_ca_ids cas = {0};
    struct tls_pair chosen = {0};
    int err =
        tls_bundle_cas(bytes_of(pair->cert.data, pair->cert.len), &cas, NULL);
    const struct tls_ca_choice choice = {.signer = takes_next ? cas.next
                                                              : cas.signer};
    bool is_chosen = err == 0 && (takes_next ? cas.next : cas.previous) != 0 &&
                     tls_choose_cas(pair, choice, &chosen, NULL) == 0;

    tls_pair_close(is_chosen ? pair : &chosen);
    if (is_chosen)
        *pair = chosen;
    return is_chosen;
}

int pki_read(const char *dir, const char *name, struct tls_pair *out,
             struct errmsg *msg)
{
    char *cert = mem_printf("%s/%s.pem", dir, name);
    char *key = mem_printf("%s/%s.key", dir, name);
    int err = file_read(cert, PKI_FILE_MAX_BYTES, &out->cert, msg);

    if (err == 0)
        err = file_read(key, PKI_FILE_MAX_BYTES, &out->key, msg);
    /* A switch to the next CA replaces the certificates before the keys. */
    if (err == 0)
        (void)lead_with_ca(out, false);
    free(cert);
    free(key);
    return err;
}

int pki_read_client_ca(const char *dir, struct tls_pair *out, bool *is_early,
                       struct errmsg *msg)
{
    int err = pki_read(dir, "ca", out, msg);

    *is_early = err == 0 && lead_with_ca(out, true);
    return err;
}

/* The key is written first, so a crash never leaves a certificate without a key
 * file. */
int pki_write(const char *dir, const char *name, const struct tls_pair *pair,
              struct errmsg *msg)
{
    char *cert = mem_printf("%s/%s.pem", dir, name);
    char *key = mem_printf("%s/%s.key", dir, name);
    int err = file_write_atomic(key, pair->key.data, pair->key.len, 0600, msg);

    if (err == 0)
        err =
            file_write_atomic(cert, pair->cert.data, pair->cert.len, 0644, msg);
    free(cert);
    free(key);
    return err;
}

int pki_issue(const char *dir, const char *name,
              const struct tls_request *request, const struct tls_pair *ca,
              struct errmsg *msg)
{
    struct tls_pair pair = {0};
    int err = tls_issue(request, ca, &pair, msg);

    if (err == 0)
        err = pki_write(dir, name, &pair, msg);
    tls_pair_close(&pair);
    return err;
}

int pki_inspect(const char *path, const struct tls_pair *ca,
                struct tls_cert_facts *out, struct errmsg *msg)
{
    struct buf cert = {0};
    int err = file_read(path, PKI_FILE_MAX_BYTES, &cert, msg);

    if (err == 0)
        err = tls_inspect(bytes_of(cert.data, cert.len), ca, out, msg);
    buf_close(&cert);
    return err;
}

int pki_renew(const char *path, const struct tls_pair *ca, int64_t lifetime_s,
              const struct tls_list *hosts, struct errmsg *msg)
{
    struct buf cert = {0};
    struct buf renewed = {0};
    int err = file_read(path, PKI_FILE_MAX_BYTES, &cert, msg);

    if (err == 0)
        err = tls_renew(bytes_of(cert.data, cert.len), ca,
                        pki_period(lifetime_s), hosts, &renewed, msg);
    if (err == 0)
        err = file_write_atomic(path, renewed.data, renewed.len, 0644, msg);
    buf_close(&cert);
    buf_close(&renewed);
    return err;
}
