/* Creates the self-signed certificates of --auto-tls. They have etcd's file
 * names, key type and key usages, so that etcd and chorad can use each
 * other's. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DAY_S ((int64_t)24 * 3600)
#define YEAR_S (365 * DAY_S)
/* The certificate is renewed this long before it expires. etcd keeps using an
 * expired one, which verifying clients reject. */
#define RENEW_S (30 * DAY_S)
/* Keeps the expiry year within the four digits that a certificate allows. */
#define YEARS_MAX 1000

struct place {
    char *cert;
    char *key;
};

/* Sets *good if the certificate exists and is valid for more than RENEW_S.
 * Unusable files are an error and are not overwritten, because the operator may
 * have put them there. */
static int check_present(const struct place *place, int64_t now_s, bool *good,
                         struct errmsg *msg)
{
    const struct tls_settings settings = {.cert_file = place->cert,
                                          .key_file = place->key};
    struct tls *tls;
    int err;

    *good = false;
    if (!file_exists(place->cert) || !file_exists(place->key))
        return 0;
    err = tls_open(&settings, now_s, &tls, msg);
    if (err < 0)
        return err;
    *good = tls_expires_s(tls, TLS_CERT) - now_s > RENEW_S;
    tls_close(tls);
    return 0;
}

static void log_until(int64_t until_s)
{
    time_t time = (time_t)until_s;
    char text[40] = "";
    struct tm tm;

    if (gmtime_r(&time, &tm) != NULL)
        (void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S.000Z", &tm);
    log_warn("automatically generate certificates",
             LOG_STR("certificate-validity-bound-not-after", text));
}

/* Removes the old certificate first and writes the new one last. After a
 * failure in between, the certificate is missing, and the next startup creates
 * both files again. */
static int write_files(const struct place *place, const struct tls_pair *pair,
                       struct errmsg *msg)
{
    int err = file_remove_durably(place->cert, msg);

    if (err == 0)
        err = file_write_atomic(place->key, pair->key.data, pair->key.len, 0600,
                                msg);
    if (err == 0)
        err = file_write_atomic(place->cert, pair->cert.data, pair->cert.len,
                                0644, msg);
    if (err < 0)
        return err;
    log_info("created cert file", LOG_STR("path", place->cert));
    log_info("created key file", LOG_STR("path", place->key));
    return 0;
}

/* The certificate is its own CA, so clients can use the same file to verify
 * it. */
static int make_files(const struct place *place, const struct tls_list *hosts,
                      uint64_t years, int64_t now_s, struct errmsg *msg)
{
    struct tls_pair pair = {0};
    struct tls_request request = {
        .organization = "etcd",
        .hosts = *hosts,
        .uses = TLS_USE_SERVER | TLS_USE_CA,
        .from_s = now_s,
        .until_s = now_s + (int64_t)years * YEAR_S,
    };
    int err;

    log_until(request.until_s);
    err = issue_on_curve(&request, NULL, "P-521", &pair, msg);
    if (err == 0)
        err = write_files(place, &pair, msg);
    tls_pair_close(&pair);
    return err;
}

int tls_make_auto(const char *dir, const struct tls_list *hosts, uint64_t years,
                  int64_t now_s, struct errmsg *msg)
{
    struct place place;
    bool good;
    int err;

    if (years == 0)
        return err_set(
            msg, ERR_INVALID,
            "selfSignedCertValidity is invalid,it should be greater than 0");
    if (years > YEARS_MAX)
        return err_set(msg, ERR_INVALID,
                       "--self-signed-cert-validity must be at most %d years",
                       YEARS_MAX);
    err = file_make_dirs(dir, msg);
    if (err < 0)
        return err;
    /* As in etcd, a directory with loose permissions only causes a warning. */
    file_check_dir_mode(dir);
    place.cert = mem_printf("%s/cert.pem", dir);
    place.key = mem_printf("%s/key.pem", dir);
    err = check_present(&place, now_s, &good, msg);
    if (err == 0 && !good)
        err = make_files(&place, hosts, years, now_s, msg);
    free(place.cert);
    free(place.key);
    return err;
}
