/* Implements "chorad app add", which gives an application a user, a role and credentials. */
#include "issuer.h"

#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/member_status.h"
#include "cmd/space.h"

#include <string.h>

struct app_add_options {
    struct flag_list prefixes;
    bool read_only;
    const char *limit;
    struct issuer_options issuer;
};

static int count_other_grants(struct app_session *s,
                              const struct admin_names *roles, size_t *count)
{
    const struct app_add_options *options = s->options;
    struct app_grants grants;
    int err = app_read_grants(s, roles, &grants);

    *count = 0;
    for (size_t i = 0; i < grants.count; i++)
        *count += !app_is_requested(&options->prefixes, grants.items[i]);
    return err;
}

/* A role can be left from a deleted user, or from an interrupted run of this command. */
static int check_unassigned_role(struct app_session *s)
{
    char *name = arena_strdup(&s->arena, s->name);
    size_t others = 0;
    int err = 0;

    if (!admin_names_have(&s->user_roles, name))
        err = count_other_grants(s, &(struct admin_names){&name, 1}, &others);
    if (err == 0 && others > 0)
        return err_set(&s->msg, ERR_EXISTS,
                       "the role %s exists, and would give the application "
                       "other permissions too; "
                       "choose another name, or run \"etcdctl role delete %s\"",
                       s->shown, s->shown);
    return err;
}

static int check_addition(struct app_session *s)
{
    const char *sharer;
    int err = app_find_sharer(s, &sharer);

    if (!app_is_application(s->name, &s->user_roles))
        return err_set(
            &s->msg, ERR_INVALID,
            "%s is an administrator; give the application a name of its own",
            s->shown);
    if (err == 0 && sharer != NULL)
        return err_set(
            &s->msg, ERR_EXISTS,
            "the user %s has the role %s, and would get the same access; "
            "choose another name",
            sharer, s->shown);
    return err < 0 ? err : check_unassigned_role(s);
}

static int grant_prefixes(struct app_session *s)
{
    const struct app_add_options *options = s->options;
    int err = admin_add_role(s->admin, s->name, &s->msg);

    for (size_t i = 0; i < options->prefixes.count && err == 0; i++)
        err = admin_grant_prefix(s->admin, s->name,
                                 bytes_of_string(options->prefixes.items[i]),
                                 !options->read_only, &s->msg);
    return err < 0 ? err
                   : admin_grant_role(s->admin, s->name, s->name, &s->msg);
}

static int limit_prefixes(struct app_session *s, uint64_t *limit_bytes)
{
    const struct app_add_options *options = s->options;
    const struct flag_list *prefixes = &options->prefixes;
    int err = flags_read_limit(options->limit, limit_bytes, &s->msg);

    for (size_t i = 0; i < prefixes->count && err == 0; i++)
        err = admin_set_space_limit(
            s->admin,
            (struct admin_limited){.prefix =
                                       bytes_of_string(prefixes->items[i])},
            limit_bytes, &s->msg);
    return err;
}

static void print_access(struct app_session *s, uint64_t limit_bytes,
                         size_t other_grants)
{
    const struct app_add_options *options = s->options;
    const struct flag_list *prefixes = &options->prefixes;

    (void)printf("The application %s may %s", s->shown,
                 options->read_only ? "read" : "read and write");
    for (size_t i = 0; i < prefixes->count; i++)
        (void)printf(
            "%s %s", i > 0 ? "," : "",
            arena_take_string(&s->arena, quote_shell_text(bytes_of_string(
                                             prefixes->items[i]))));
    if (options->limit != NULL)
        (void)printf(", with a limit of %s%s",
                     arena_take_string(&s->arena, size_text(limit_bytes)),
                     prefixes->count > 1 ? " each" : "");
    (void)puts(
        other_grants > 0
            ? ". It keeps its other permissions; see \"chorad app list\"."
            : ".");
}

/* A new password would lock out the application that has the present one. */
static bool has_unknown_password(struct issuer *is)
{
    struct app_session *s = is->s;
    int err;

    if (!s->has_user || !issuer_needs_password(is))
        return false;
    if (is->folder.password == NULL)
        return true;
    err = admin_check_password(s->admin, s->name, is->folder.password, NULL);
    return err == ERR_AUTH_FAILED || err == ERR_NO_PASSWORD_USER;
}

static int add_credentials(struct issuer *is)
{
    struct app_session *s = is->s;
    int err = issuer_create_folder(is);

    if (err == 0 && !s->has_user)
        err = issuer_issue_password(is);
    if (err < 0 || !is->has_ca)
        return err;
    if (!issuer_has_usable_certificate(is))
        return issuer_issue_certificate(is);
    return admin_has_valid_record(&s->credentials)
               ? 0
               : admin_record_certificate(s->admin, &s->roles,
                                          &is->folder.certificate, &s->msg);
}

static void check_limit_effect(struct app_session *s, uint64_t limit_bytes)
{
    const struct app_add_options *options = s->options;
    struct space_summary summary;

    if (space_ask_summary(s->admin, bytes_of_string(options->prefixes.items[0]),
                          &summary, NULL) == 0)
        space_warn_of_quota(limit_bytes, summary.quota_bytes);
    if (tool_check_enforcement(s->admin, FEATURE_SPACE_LIMITS, "the limit") !=
        EXIT_OK)
        s->is_incomplete = true;
}

static void report_credentials(const struct issuer *is, bool has_folder)
{
    struct app_session *s = is->s;

    if (has_folder && s->has_user && is->has_issued)
        issuer_print_readmission(is);
    if (has_folder)
        issuer_print_folder(is);
    else
        app_warn(
            s,
            "no folder was written, because the user exists and its password "
            "is not "
            "in %s. To replace the password, run \"chorad app renew %s%s\".",
            is->folder.dir, s->shown,
            is->is_gateway && is->has_ca ? " --gateway --new-password" : "");
    if (!s->has_user && admin_has_valid_record(&s->credentials))
        app_warn(s,
                 "an earlier user of this name was deleted without a "
                 "revocation, so its "
                 "certificates work again. If they may have leaked, run "
                 "\"chorad app revoke %s\".",
                 s->shown);
    if (!s->has_auth)
        app_warn(s, "authentication is disabled, so every client has full "
                    "access. To enable it, run \"chorad cluster enable-auth "
                    "--user root\".");
}

static int add_application(struct app_session *s)
{
    const struct app_add_options *options = s->options;
    uint64_t limit_bytes = 0;
    size_t other_grants = 0;
    struct issuer is;
    int err = issuer_open(&is, s, &options->issuer);
    bool writes_folder = err == 0 && !has_unknown_password(&is);

    if (err == 0)
        err = check_addition(s);
    if (err == 0)
        err = count_other_grants(s, &s->user_roles, &other_grants);
    if (err == 0 && writes_folder)
        err = add_credentials(&is);
    if (err == 0 && options->limit != NULL)
        err = limit_prefixes(s, &limit_bytes);
    if (err == 0)
        err = grant_prefixes(s);
    if (err == 0 && writes_folder)
        err = app_folder_finish(s, &is.folder);
    issuer_close(&is);
    if (err < 0)
        return err_wrap(&s->msg, err, "cannot add %s", s->shown);
    print_access(s, limit_bytes, other_grants);
    report_credentials(&is, writes_folder);
    app_check_prefixes(s, &(struct app_request){&options->prefixes,
                                                options->read_only,
                                                options->limit != NULL});
    (void)fflush(stdout);
    if (options->limit != NULL)
        check_limit_effect(s, limit_bytes);
    return 0;
}

static int application_add_run(const struct invocation *call)
{
    const struct app_add_options *options = call->options;
    struct errmsg msg = {""};
    uint64_t limit_bytes;

    if (options->prefixes.count == 0)
        return tool_misuse("app add requires at least one --prefix");
    for (size_t i = 0; i < options->prefixes.count; i++)
        if (options->prefixes.items[i][0] == '\0')
            return tool_misuse(
                "--prefix is empty; to grant all keys, use etcdctl");
    /* etcdctl's --user ends the name at a colon, and so do the names of chorad's own roles. */
    if (strchr(call->args[0], ':') != NULL || call->args[0][0] == '-')
        return tool_misuse("the name of a new application must not contain a "
                           "colon or start with a dash");
    if (options->limit != NULL && options->read_only)
        return tool_misuse(
            "--limit would limit the prefix for its writers, so it does not "
            "go with --read-only; use \"chorad space limit\"");
    if (options->limit != NULL &&
        flags_read_limit(options->limit, &limit_bytes, &msg) < 0)
        return tool_misuse(msg.text);
    return app_session_run(call, &options->issuer.connection, add_application);
}

static void take_add_defaults(struct member_defaults *defaults, void *arg)
{
    struct app_add_options *options = arg;

    issuer_take_defaults(defaults, &options->issuer);
}

static const struct flag app_add_flags[] = {
    {"prefix", FLAG_IN(app_add_options, prefixes), "PREFIX", NULL,
     "A prefix of the application's keys, normally with a last slash. It is\n"
     "taken literally. Repeat the flag for several."},
    {"read-only", FLAG_IN(app_add_options, read_only), NULL, NULL,
     "Let it read and watch these prefixes, but not write them."},
    {"limit", FLAG_IN(app_add_options, limit), "SIZE", NULL,
     "Limit each prefix to this size, as \"chorad space limit\" does."},
    ISSUER_FLAGS(app_add_options, issuer),
    FLAGS_END,
};

static const char app_add_help[] =
    "Creates a user and a role of that name, and writes a folder with the\n"
    "endpoints and a certificate, or a password if there is no CA. Run it\n"
    "again to add prefixes. Exit status: 0 success, 1 failure, 3 the\n"
    "application was added, but the command has printed a warning. A warning\n"
    "about a prefix or the CA's expiry does not change the exit status.";

const struct command app_add_command = {
    .name = "app add",
    .args = "<name>",
    .min_args = 1,
    .max_args = 1,
    .brief = "give an application access to some prefixes",
    .help = app_add_help,
    .flags = app_add_flags,
    .options_size = sizeof(struct app_add_options),
    .take_defaults = take_add_defaults,
    .run = application_add_run,
};
