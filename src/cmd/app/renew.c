/* Implements "chorad app renew", which gives an application new credentials. */
#include "issuer.h"

struct app_renew_options {
    bool new_password;
    struct issuer_options issuer;
};

/* A gateway client keeps its password, so that it works until it has the new certificate. */
static bool renews_password(const struct issuer *is)
{
    const struct app_renew_options *options = is->s->options;
    const struct admin_credentials *known = &is->s->credentials;
    bool is_revoked = known->revocation >
                      (known->has_certificate ? known->certificate.number : 0);

    return !is->has_ca ||
           (is->is_gateway && (is_revoked || options->new_password));
}

static int renew_credentials(struct issuer *is)
{
    struct app_session *s = is->s;
    int err = issuer_create_folder(is);

    if (err == 0 && renews_password(is))
        err = issuer_issue_password(is);
    else if (err == 0 && !is->is_gateway)
        err = app_folder_set_password(s, &is->folder, NULL);
    if (err == 0 && is->has_ca)
        err = issuer_issue_certificate(is);
    return err < 0 ? err : app_folder_finish(s, &is->folder);
}

static int renew_application(struct app_session *s)
{
    const struct app_renew_options *options = s->options;
    struct issuer is;
    int err = issuer_open(&is, s, &options->issuer);

    if (err == 0 && !s->has_user)
        err = err_set(&s->msg, ERR_NOTFOUND,
                      "there is no such user; see \"chorad app list\", or run "
                      "\"chorad app add\"");
    if (err == 0)
        err = renew_credentials(&is);
    issuer_close(&is);
    if (err < 0)
        return err_wrap(&s->msg, err, "cannot renew %s", s->shown);
    (void)printf(
        "The application %s has new credentials. %s\n", s->shown,
        renews_password(&is)
            ? "Its old password no longer works."
            : "Certificates that are not revoked work until they expire.");
    issuer_print_readmission(&is);
    issuer_print_folder(&is);
    if (issuer_needs_password(&is) && is.folder.password == NULL)
        app_caution(
            "the folder is incomplete, because only the application has its "
            "password. "
            "That password is unchanged, so add the file \"password\" from its "
            "old folder. "
            "If that is lost, run the command again with --new-password.");
    if (!app_is_application(s->name, &s->user_roles))
        app_warn(s,
                 "%s is an administrator, so these credentials give full "
                 "access to the cluster.",
                 s->shown);
    return 0;
}

static int application_renew_run(const struct invocation *call)
{
    const struct app_renew_options *options = call->options;

    return app_session_run(call, &options->issuer.connection,
                           renew_application);
}

static void take_renew_defaults(struct member_defaults *defaults, void *arg)
{
    struct app_renew_options *options = arg;

    issuer_take_defaults(defaults, &options->issuer);
}

static const struct flag app_renew_flags[] = {
    {"new-password", FLAG_IN(app_renew_options, new_password), NULL, NULL,
     "Also replace the password of a gateway client, at once."},
    ISSUER_FLAGS(app_renew_options, issuer),
    FLAGS_END,
};

static const char app_renew_help[] =
    "It works on any member's host, and needs no old files. An old "
    "certificate\n"
    "works until it expires or is revoked. An old password works until the\n"
    "command issues a new one. After a leak, run \"chorad app revoke\" first.\n"
    "Exit status: 0 success, 1 failure, 3 the command has printed a warning.\n"
    "A warning of a missing password or of the CA's expiry does not count.";

const struct command app_renew_command = {
    .name = "app renew",
    .args = "<name>",
    .min_args = 1,
    .max_args = 1,
    .brief = "issue a new certificate with a new key, or a new password",
    .help = app_renew_help,
    .flags = app_renew_flags,
    .options_size = sizeof(struct app_renew_options),
    .take_defaults = take_renew_defaults,
    .run = application_renew_run,
};
