/* Issues an application's certificate and password. */
#include "issuer.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "chorad/managed.h"
#include "chorad/pki.h"
#include "cmd/certs.h"
#include "cmd/member_defaults.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

const struct flag issuer_flags[] = {
    {"out", FLAG_IN(issuer_options, out), "DIR", NULL,
     "The application's folder. The default is its name, in $CHORAD_APP_DIR\n"
     "if that is set."},
    {"days", FLAG_IN(issuer_options, days), "N", "365",
     "Validity of the certificate in days."},
    {"ca-dir", FLAG_IN(issuer_options, ca_dir), "DIR", NULL,
     "Directory of ca.pem and ca.key. The default is that of the member's CA."},
    CERTS_GATEWAY_FLAG(issuer_options, gateway),
    OWN_MEMBER_FLAG(issuer_options, connection),
    CONNECTION_FLAGS(issuer_options, connection),
    FLAGS_END,
};

/* ---- the CA ---- */

/* An application's certificate identifies it only at a member that checks certificates. */
static bool wants_member_ca(const struct member_settings *member,
                            const struct connection_options *options)
{
    const struct config_tls *tls = &member->config.client_tls;
    const char *cacert = options->member_access.endpoint != NULL
                             ? options->member_access.cacert
                             : options->cacert.text;

    return member_settings_check(member, NULL) == 0 && tls->client_cert_auth &&
           options->dir == NULL && !flag_is_given(tool_target(options)) &&
           cacert != NULL && file_is_same(cacert, tls->trusted_ca_file);
}

void issuer_take_defaults(struct member_defaults *defaults,
                          struct issuer_options *options)
{
    member_defaults_take_connection(defaults, &options->connection);
    if (wants_member_ca(defaults->member, &options->connection))
        (void)member_defaults_take_ca_dir(defaults, &options->ca_dir);
}

/* A CA that verifies the members in a cluster directory is also the CA of their clients. */
static const char *find_ca_dir(struct app_session *s,
                               const struct issuer_options *options)
{
    const char *ca_file = s->connection.config.ca_file;
    const char *dir;

    if (options->ca_dir != NULL || ca_file == NULL)
        return options->ca_dir;
    dir = dirname(arena_strdup(&s->arena, ca_file));
    return managed_file_exists(dir, MANAGED_HOST) ? dir : NULL;
}

int issuer_open(struct issuer *is, struct app_session *s,
                const struct issuer_options *options)
{
    const char *ca_dir = find_ca_dir(s, options);
    const struct admin_credentials *known = &s->credentials;
    int err;

    *is = (struct issuer){.s = s, .has_ca = ca_dir != NULL};
    err = certs_lifetime(options->days, &is->lifetime_s, &s->msg);
    if (err == 0)
        err = app_folder_read(s, options->out, &is->folder);
    is->is_gateway =
        options->gateway ||
        (is->folder.has_certificate
             ? is->folder.certificate.is_gateway
             : known->has_certificate && known->certificate.is_gateway);
    if (err == 0 && !is->has_ca && known->has_certificate)
        return err_set(
            &s->msg, ERR_INVALID,
            "%s has a certificate, but this host has no CA; run the command "
            "on a member's host, or pass the directory of ca.key as --ca-dir",
            s->shown);
    if (err < 0 || !is->has_ca)
        return err;
    err = certs_read_client_ca(ca_dir, &is->ca, &s->msg);
    if (err < 0)
        return err_wrap(&s->msg, err, "cannot read the CA; run this as root");
    is->ca_until_s = certs_ca_until_s(&is->ca);
    return pki_check_client_name(s->name, &s->msg);
}

/* A failed command may have written a part of the folder. */
void issuer_close(struct issuer *is)
{
    if (is->has_created)
        app_host_give_folder(is->s, &is->folder);
    tls_pair_close(&is->ca);
}

int issuer_create_folder(struct issuer *is)
{
    is->has_created = true;
    return app_folder_create(is->s, &is->folder);
}

bool issuer_needs_password(const struct issuer *is)
{
    return !is->has_ca || is->is_gateway;
}

/* ---- credentials ---- */

int issuer_issue_certificate(struct issuer *is)
{
    struct app_session *s = is->s;
    struct certificate_record record = {.user = bytes_of_string(s->name),
                                        .number = s->credentials.revocation,
                                        .is_gateway = is->is_gateway};
    int err = pki_issue_client(is->folder.dir, "client", &record,
                               is->lifetime_s, &is->ca, &s->msg);

    is->folder.has_certificate = is->has_issued = true;
    is->folder.certificate = record;
    return err < 0 ? err
                   : admin_record_certificate(s->admin, &s->roles, &record,
                                              &s->msg);
}

/* The file is written first, so that an interruption cannot lose the password. A user with a
 * certificate gets a password that is not saved, because a user that is created without a
 * password cannot be given a password later. */
int issuer_issue_password(struct issuer *is)
{
    struct app_session *s = is->s;
    char password[CREDENTIALS_PASSWORD_SIZE];
    int err;

    credentials_new_password(password);
    err = app_folder_set_password(s, &is->folder,
                                  issuer_needs_password(is) ? password : NULL);
    is->has_issued |= issuer_needs_password(is);
    if (err < 0 || s->has_user)
        return err < 0
                   ? err
                   : admin_set_password(s->admin, s->name, password, &s->msg);
    err = admin_add_user(s->admin, s->name, password, &s->msg);
    /* The request may have been sent twice. app_folder_finish checks the password. */
    return err == ERR_USER_EXISTS ? 0 : err;
}

bool issuer_has_usable_certificate(const struct issuer *is)
{
    const struct certificate_record *record = &is->folder.certificate;

    return is->folder.has_certificate && is->s->has_user &&
           record->is_gateway == is->is_gateway &&
           !certificate_is_revoked(record, is->s->credentials.revocation) &&
           (int64_t)record->until_s > clock_wall_s() &&
           pki_is_signed_pair(is->folder.dir, "client", &is->ca);
}

void issuer_print_readmission(const struct issuer *is)
{
    const struct app_session *s = is->s;

    if (s->credentials.has_certificate &&
        !admin_has_valid_record(&s->credentials))
        (void)printf("It was revoked, and now has access again. To end that, "
                     "run \"chorad app revoke %s\".\n",
                     s->shown);
}

void issuer_print_folder(const struct issuer *is)
{
    struct app_session *s = is->s;
    const struct app_folder *folder = &is->folder;
    const char *dir = arena_take_string(
        &s->arena, quote_shell_text(bytes_of_string(folder->dir)));
    int64_t until_s = (int64_t)folder->certificate.until_s;
    char until[UTC_TEXT_SIZE];

    (void)printf("The folder %s %s ", dir,
                 is->has_issued ? "now has" : "still has");
    if (folder->has_certificate)
        (void)printf("its certificate, valid until %.10s%s",
                     utc_format(until, is->has_ca ? MIN(until_s, is->ca_until_s)
                                                  : until_s),
                     folder->password != NULL ? ", and " : "");
    (void)printf(
        "%s. Copy it to the application, and keep it secret.\n"
        "To try it%s: (. %s%s/etcdctl.env; etcdctl user get %s --detail)\n",
        folder->password != NULL ? "its password" : "",
        folder->container_endpoints != NULL ? " on the host" : "",
        folder->dir[0] == '/' ? "" : "./", dir, s->shown);
    if (folder->container_endpoints != NULL)
        (void)printf("Its endpoints are for the host. A container on the "
                     "members' network uses %s instead.\n",
                     folder->container_endpoints);
    certs_print_split_cas(folder->ca_count);
    if (is->has_ca)
        certs_warn_of_ca_expiry(is->ca_until_s, until_s);
}
