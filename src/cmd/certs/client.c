/* Implements "chorad certs client", which issues an application's certificate. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/host_identity.h"
#include "chorad/pki.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

struct certs_client_options {
    struct signing_options signing;
    bool gateway;
    uint64_t revocation;
};

static int check_user(const char *dir, const char *user, struct errmsg *msg)
{
    if (user[0] == '\0' || user[0] == '.' || strchr(user, '/') != NULL ||
        strcmp(user, "ca") == 0)
        return err_set(msg, ERR_INVALID,
                       "\"%s\" cannot name the files: it must not be empty or "
                       "\"ca\", start with a dot, or contain a slash",
                       user);
    if (certs_has_file(dir, user, "pem") || certs_has_file(dir, user, "key"))
        return err_set(msg, ERR_EXISTS,
                       "%s/%s.pem or its key already exists; remove both or "
                       "choose another --out",
                       dir, user);
    return pki_check_client_name(user, msg);
}

int certs_copy_ca(const char *dir, const struct tls_pair *ca,
                  struct errmsg *msg)
{
    char *path = mem_printf("%s/ca.pem", dir);
    struct buf bundle = {0};
    int err = file_read(path, PKI_FILE_MAX_BYTES, &bundle, msg);
    size_t old_len = bundle.len;

    if (err == ERR_NOTFOUND) {
        buf_append(&bundle, ca->cert.data, ca->cert.len);
        err = 0;
    } else if (err == 0 && !tls_extend_bundle(
                               &bundle, bytes_of(ca->cert.data, ca->cert.len)))
        err = err_set(msg, ERR_EXISTS,
                      "%s is another CA's certificate; choose another --out, "
                      "or remove the file if that CA has been replaced",
                      path);
    if (err == 0 && bundle.len > old_len) {
        err = file_write_atomic(path, bundle.data, bundle.len, 0644, msg);
        if (err == 0 && old_len > 0)
            (void)printf("Added a CA to %s. Copy that file to the clients.\n",
                         path);
        if (err == 0)
            err =
                certs_announce_cas(dir, bytes_of(bundle.data, bundle.len), msg);
    }
    buf_close(&bundle);
    free(path);
    return err;
}

static void warn_of_administrator(struct certs_cluster *cluster,
                                  const char *ca_dir, const char *user)
{
    struct admin_names roles = {0};
    struct errmsg msg = {""};
    bool is_admin;

    if (admin_names_have(&cluster->users, user) &&
        admin_user_roles(cluster->admin, user, &roles, &msg) < 0)
        (void)fprintf(
            stderr,
            "Warning: cannot check whether %s is an administrator: %s\n", user,
            msg.text);
    is_admin =
        strcmp(user, "root") == 0 || admin_names_have(&roles, "root") ||
        strncmp(user, HOST_IDENTITY_PREFIX, strlen(HOST_IDENTITY_PREFIX)) == 0;
    if (is_admin)
        (void)fprintf(stderr,
                      "Warning: %s is an administrator's identity, so this "
                      "certificate gives full access to the cluster. Give each "
                      "application a user of its own, without the root role.\n",
                      user);
    else if (strcmp(user, "client") == 0 && certs_has_file(ca_dir, user, "pem"))
        (void)fprintf(stderr,
                      "Warning: this certificate has the same access as "
                      "%s/client.pem, which is usually an administrator's.\n",
                      ca_dir);
}

static int issue_for_user(const char *user,
                          const struct certs_client_options *options,
                          const struct tls_pair *ca, int64_t lifetime_s,
                          struct errmsg *msg)
{
    struct certificate_record record = {.user = bytes_of_string(user),
                                        .is_gateway = options->gateway};
    struct certs_cluster cluster;
    int err;

    certs_cluster_open(&cluster, &options->signing, ca);
    if (cluster.is_known && !admin_names_have(&cluster.users, user))
        (void)fprintf(
            stderr,
            "Warning: the cluster has no user %s. Check the spelling, or "
            "create the "
            "user together with its certificate: \"chorad app add\".\n",
            user);
    if (!options->gateway)
        warn_of_administrator(&cluster, certs_ca_dir(&options->signing), user);
    record.number =
        admin_find_credentials(&cluster.roles, record.user).revocation;
    record.number = MAX(record.number, options->revocation);
    err = pki_issue_client(options->signing.out, user, &record, lifetime_s, ca,
                           msg);
    if (err == 0) {
        certs_cluster_record(&cluster, &record);
        certs_warn_of_ca_expiry(certs_ca_until_s(ca), (int64_t)record.until_s);
    }
    certs_cluster_close(&cluster);
    return err;
}

static int certs_client_run(const struct invocation *call)
{
    const struct certs_client_options *options = call->options;
    const char *user = call->args[0];
    const char *dir = options->signing.out;
    struct errmsg msg = {""};
    struct tls_pair ca = {0};
    int64_t lifetime_s = 0;
    int err = certs_lifetime(options->signing.days, &lifetime_s, &msg);

    /* Revocations are numbered by the clock, so none could reach a much higher number. */
    if (err == 0 && options->revocation > ((uint64_t)clock_wall_s() + 2) * 1000)
        err =
            err_set(&msg, ERR_INVALID,
                    "--revocation is a time in the future, so the certificate "
                    "could not be revoked; "
                    "pass the current time in milliseconds, or an earlier one");
    if (err == 0)
        err = check_user(dir, user, &msg);
    if (err == 0)
        err = certs_read_ca(&options->signing, &ca, &msg);
    if (err == 0)
        err = file_make_dirs(dir, &msg);
    if (err == 0)
        err = certs_copy_ca(dir, &ca, &msg);
    if (err == 0)
        err = issue_for_user(user, options, &ca, lifetime_s, &msg);
    tls_pair_close(&ca);
    if (err < 0)
        return tool_fail(&msg);
    (void)printf(
        "Wrote %s.pem and %s.key to %s, with a copy of ca.pem. They identify "
        "%s %s.\n",
        user, user, dir,
        options->gateway ? "no user, so the client also needs the password of"
                         : "the user",
        user);
    return EXIT_OK;
}

static void take_client_defaults(struct member_defaults *defaults, void *arg)
{
    struct certs_client_options *options = arg;

    certs_take_defaults(defaults, &options->signing);
}

static const struct flag certs_client_flags[] = {
    CERTS_OUT_FLAG(certs_client_options, signing.out),
    CERTS_DAYS_FLAG(certs_client_options, signing.days),
    CERTS_GATEWAY_FLAG(certs_client_options, gateway),
    {"revocation", FLAG_IN(certs_client_options, revocation), "MS", NULL,
     "Issue a certificate that the user's revocations up to this Unix time,\n"
     "in milliseconds, do not cover. Use it if the cluster cannot be asked."},
    SIGNING_FLAGS(certs_client_options, signing),
    FLAGS_END,
};

static const char certs_client_help[] =
    "Writes USER.pem and USER.key, and a copy of ca.pem, to --out. On a\n"
    "managed host, or with --endpoints, it warns if the user is missing or an\n"
    "administrator, and records the expiry. After \"chorad app revoke\", the\n"
    "command needs the cluster or --revocation to issue a valid certificate.";

const struct command certs_client_command = {
    .name = "certs client",
    .args = "<user>",
    .min_args = 1,
    .max_args = 1,
    .brief = "issue a client certificate that identifies a user",
    .help = certs_client_help,
    .flags = certs_client_flags,
    .options_size = sizeof(struct certs_client_options),
    .take_defaults = take_client_defaults,
    .run = certs_client_run,
};
