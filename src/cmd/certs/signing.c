/* Reads the flags that the "chorad certs" commands share, and finds the CA that they name. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/managed.h"
#include "chorad/pki.h"
#include "cmd/member_defaults.h"

#include <stdlib.h>

#define DAY_S ((int64_t)24 * 3600)
#define DAYS_MAX 36500

const struct flag certs_out_flag[] = {
    {"out", FLAG_ALONE(const char *), "DIR", "certs",
     "Directory of the certificates."},
    FLAGS_END,
};

const struct flag certs_days_flag[] = {
    {"days", FLAG_ALONE(uint64_t), "N", "365",
     "Validity in days. A new CA is valid ten times as long."},
    FLAGS_END,
};

const struct flag certs_gateway_flag[] = {
    {"gateway", FLAG_ALONE(bool), NULL, NULL,
     "Omit the common name, as clients of the JSON gateway need, such as\n"
     "Patroni and etcd3gw. The client then logs in with a password."},
    FLAGS_END,
};

const struct flag signing_flags[] = {
    {"ca-dir", FLAG_IN(signing_options, ca_dir), "DIR", NULL,
     "Directory of ca.pem and ca.key. The default is --out if it has them, or\n"
     "else that of the member's CA."},
    CONNECTION_FLAGS(signing_options, connection),
    FLAGS_END,
};

/* The command connects only to the cluster whose CA it uses. */
void certs_take_defaults(struct member_defaults *defaults,
                         struct signing_options *options)
{
    if (!certs_has_file(options->out, "ca", "key") &&
        member_defaults_take_ca_dir(defaults, &options->ca_dir))
        member_defaults_take_connection(defaults, &options->connection);
}

int certs_lifetime(uint64_t days, int64_t *lifetime_s, struct errmsg *msg)
{
    if (days == 0 || days > DAYS_MAX)
        return err_set(msg, ERR_INVALID, "--days must be from 1 to %d",
                       DAYS_MAX);
    *lifetime_s = (int64_t)days * DAY_S;
    return 0;
}

int64_t certs_ca_until_s(const struct tls_pair *ca)
{
    struct tls_cert_facts facts;

    /* Signing reports a CA that cannot be read. */
    return tls_inspect(bytes_of(ca->cert.data, ca->cert.len), NULL, &facts,
                       NULL) < 0
               ? INT64_MAX
               : facts.validity.until_s;
}

void certs_warn_of_ca_expiry(int64_t ca_until_s, int64_t until_s)
{
    char date[UTC_TEXT_SIZE];

    if (ca_until_s >= until_s)
        return;
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "Warning: the CA %s on %.10s, and its certificates do not "
                  "work after that, "
                  "whatever --days is. Replace the CA%s.\n",
                  ca_until_s < clock_wall_s() ? "expired" : "expires",
                  utc_format(date, ca_until_s),
                  ca_until_s < clock_wall_s() ? "" : " before then");
}

bool certs_has_file(const char *dir, const char *name, const char *extension)
{
    char *path = mem_printf("%s/%s.%s", dir, name, extension);
    bool exists = file_exists(path);

    free(path);
    return exists;
}

const char *certs_ca_dir(const struct signing_options *options)
{
    if (options->ca_dir != NULL)
        return options->ca_dir;
    return certs_has_file(options->out, "ca", "key") ? options->out
                                                     : MANAGED_DEFAULT_DIR;
}

int certs_read_client_ca(const char *dir, struct tls_pair *ca,
                         struct errmsg *msg)
{
    bool is_early;
    int err = pki_read_client_ca(dir, ca, &is_early, msg);

    if (is_early)
        (void)fputs("The CAs are being replaced, so the new CA signs. Its "
                    "certificates work on the hosts that have it; see \"chorad "
                    "cluster rotate-ca\".\n",
                    stderr);
    return err;
}

int certs_read_ca(const struct signing_options *options, struct tls_pair *ca,
                  struct errmsg *msg)
{
    int err = certs_read_client_ca(certs_ca_dir(options), ca, msg);

    if (err < 0)
        return err_wrap(msg, err,
                        "cannot read the CA; run this as root on a member, or "
                        "pass the directory of ca.key as --ca-dir");
    return 0;
}
