/* Implements "chorad app add" and "chorad app renew", which issue credentials. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/managed.h"
#include "chorad/member_status.h"
#include "chorad/pki.h"
#include "cmd/certs.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>

struct issuer {
    struct app_session *s;
    struct app_folder folder;
    bool has_ca;
    struct tls_pair ca;
    int64_t lifetime_s;
    bool is_gateway;
    bool has_created;
    bool has_issued;
};

/* ---- the CA ---- */

/* A CA that verifies the members in a cluster directory is also the CA of their clients. */
static const char *find_ca_dir(struct app_session *s)
{
    const char *ca_file = s->connection.config.ca_file;
    const char *dir;

    if (s->options->ca_dir != NULL || ca_file == NULL)
        return s->options->ca_dir;
    dir = dirname(arena_strdup(&s->arena, ca_file));
    return managed_file_exists(dir, MANAGED_HOST) ? dir : NULL;
}

static int open_issuer(struct issuer *is, struct app_session *s)
{
    const char *ca_dir = find_ca_dir(s);
    const struct admin_credentials *known = &s->credentials;
    int err;

    *is = (struct issuer){.s = s, .has_ca = ca_dir != NULL};
    err = certs_lifetime(s->options, &is->lifetime_s, &s->msg);
    if (err == 0)
        err = app_folder_read(s, &is->folder);
    is->is_gateway =
        s->options->gateway ||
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
    return pki_check_client_name(s->name, &s->msg);
}

/* A failed command may have written a part of the folder. */
static void close_issuer(struct issuer *is)
{
    if (is->has_created)
        app_host_give_folder(is->s, &is->folder);
    tls_pair_close(&is->ca);
}

static int create_folder(struct issuer *is)
{
    is->has_created = true;
    return app_folder_create(is->s, &is->folder);
}

static bool needs_password(const struct issuer *is)
{
    return !is->has_ca || is->is_gateway;
}

/* ---- credentials ---- */

static int issue_certificate(struct issuer *is)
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

/* The file comes first, so that no interruption leaves a password that nobody knows. A user
 * with a certificate gets an unknown one, because one without can never be given any. */
static int issue_password(struct issuer *is)
{
    struct app_session *s = is->s;
    char password[CREDENTIALS_PASSWORD_SIZE];
    int err;

    credentials_new_password(password);
    err = app_folder_set_password(s, &is->folder,
                                  needs_password(is) ? password : NULL);
    is->has_issued |= needs_password(is);
    if (err < 0 || s->has_user)
        return err < 0
                   ? err
                   : admin_set_password(s->admin, s->name, password, &s->msg);
    err = admin_add_user(s->admin, s->name, password, &s->msg);
    /* The request may have been sent twice. app_folder_finish checks the password. */
    return err == ERR_USER_EXISTS ? 0 : err;
}

static bool has_usable_certificate(const struct issuer *is)
{
    const struct certificate_record *record = &is->folder.certificate;

    return is->folder.has_certificate && is->s->has_user &&
           record->is_gateway == is->is_gateway &&
           record->number >= is->s->credentials.revocation &&
           (int64_t)record->until_s > clock_wall_s() &&
           pki_is_signed_pair(is->folder.dir, "client", &is->ca);
}

static void print_folder(const struct issuer *is)
{
    struct app_session *s = is->s;
    const struct app_folder *folder = &is->folder;
    const char *dir = arena_take_string(
        &s->arena, quote_shell_text(bytes_of_string(folder->dir)));
    char until[UTC_TEXT_SIZE];

    (void)printf("The folder %s %s ", dir,
                 is->has_issued ? "now has" : "still has");
    if (folder->has_certificate)
        (void)printf("its certificate, valid until %.10s%s",
                     utc_format(until, (int64_t)folder->certificate.until_s),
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
}

/* ---- add ---- */

static bool is_requested(const struct app_session *s,
                         const Authpb__Permission *permission)
{
    const struct flag_list *prefixes = &s->options->prefixes;
    struct bytes key = bytes_of(permission->key.data, permission->key.len);

    for (size_t i = 0; i < prefixes->count; i++)
        if (admin_is_prefix(permission) &&
            bytes_cmp(key, bytes_of_string(prefixes->items[i])) == 0)
            return true;
    return false;
}

static int count_other_grants(struct app_session *s,
                              const struct admin_names *roles, size_t *count)
{
    struct app_grants grants;
    int err = app_read_grants(s, roles, &grants);

    *count = 0;
    for (size_t i = 0; i < grants.count; i++)
        *count += !is_requested(s, grants.items[i]);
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
    const struct options *options = s->options;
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
    const struct flag_list *prefixes = &s->options->prefixes;
    int err = flags_read_limit(s->options->limit, limit_bytes, &s->msg);

    for (size_t i = 0; i < prefixes->count && err == 0; i++)
        err =
            admin_set_space_limit(s->admin, bytes_of_string(prefixes->items[i]),
                                  limit_bytes, &s->msg);
    return err;
}

static void print_access(struct app_session *s, uint64_t limit_bytes,
                         size_t other_grants)
{
    const struct flag_list *prefixes = &s->options->prefixes;

    (void)printf("The application %s may %s", s->shown,
                 s->options->read_only ? "read" : "read and write");
    for (size_t i = 0; i < prefixes->count; i++)
        (void)printf(
            "%s %s", i > 0 ? "," : "",
            arena_take_string(&s->arena, quote_shell_text(bytes_of_string(
                                             prefixes->items[i]))));
    if (s->options->limit != NULL)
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

    if (!s->has_user || !needs_password(is))
        return false;
    if (is->folder.password == NULL)
        return true;
    err = admin_check_password(s->admin, s->name, is->folder.password, NULL);
    return err == ERR_AUTH_FAILED || err == ERR_NO_PASSWORD_USER;
}

static int add_credentials(struct issuer *is)
{
    struct app_session *s = is->s;
    int err = create_folder(is);

    if (err == 0 && !s->has_user)
        err = issue_password(is);
    if (err < 0 || !is->has_ca)
        return err;
    if (!has_usable_certificate(is))
        return issue_certificate(is);
    return admin_has_valid_record(&s->credentials)
               ? 0
               : admin_record_certificate(s->admin, &s->roles,
                                          &is->folder.certificate, &s->msg);
}

static int add_application(struct app_session *s)
{
    uint64_t limit_bytes = 0;
    size_t other_grants = 0;
    struct issuer is;
    int err = open_issuer(&is, s);
    bool writes_folder = err == 0 && !has_unknown_password(&is);

    if (err == 0)
        err = check_addition(s);
    if (err == 0)
        err = count_other_grants(s, &s->user_roles, &other_grants);
    if (err == 0 && writes_folder)
        err = add_credentials(&is);
    if (err == 0 && s->options->limit != NULL)
        err = limit_prefixes(s, &limit_bytes);
    if (err == 0)
        err = grant_prefixes(s);
    if (err == 0 && writes_folder)
        err = app_folder_finish(s, &is.folder);
    close_issuer(&is);
    if (err < 0)
        return err_wrap(&s->msg, err, "cannot add %s", s->shown);
    print_access(s, limit_bytes, other_grants);
    if (writes_folder)
        print_folder(&is);
    else
        app_warn(
            s,
            "no folder was written, because the user exists and its password "
            "is not "
            "in %s. To replace the password, run \"chorad app renew %s%s\".",
            is.folder.dir, s->shown,
            is.is_gateway && is.has_ca ? " --gateway --new-password" : "");
    if (!s->has_user && admin_has_valid_record(&s->credentials))
        app_warn(s,
                 "an earlier user of this name was deleted without a "
                 "revocation, so its "
                 "certificates work again. If they may have leaked, run "
                 "\"chorad app revoke %s\".",
                 s->shown);
    if (!s->has_auth)
        app_warn(s, "authentication is disabled, so every client has full "
                    "access. To enable "
                    "it, run \"chorad cluster enable-auth --user root\".");
    (void)fflush(stdout);
    if (s->options->limit != NULL &&
        tool_check_enforcement(s->admin, FEATURE_SPACE_LIMITS, "the limit") !=
            EXIT_OK)
        s->is_incomplete = true;
    return 0;
}

int application_add_run(const struct options *options)
{
    struct errmsg msg = {""};
    uint64_t limit_bytes;

    if (options->prefixes.count == 0)
        return tool_misuse("app add requires at least one --prefix");
    for (size_t i = 0; i < options->prefixes.count; i++)
        if (options->prefixes.items[i][0] == '\0')
            return tool_misuse(
                "--prefix is empty; to grant all keys, use etcdctl");
    /* etcdctl's --user ends the name at a colon, and so do the names of chorad's own roles. */
    if (strchr(options->args[0], ':') != NULL || options->args[0][0] == '-')
        return tool_misuse("the name of a new application must not contain a "
                           "colon or start with a dash");
    if (options->limit != NULL && options->read_only)
        return tool_misuse(
            "--limit would limit the prefix for its writers, so it does not "
            "go with --read-only; use \"chorad space limit\"");
    if (options->limit != NULL &&
        flags_read_limit(options->limit, &limit_bytes, &msg) < 0)
        return tool_misuse(msg.text);
    return app_session_run(options, add_application);
}

/* ---- renew ---- */

/* A gateway client keeps its password, so that it works until it has the new certificate. */
static bool renews_password(const struct issuer *is)
{
    const struct admin_credentials *known = &is->s->credentials;
    bool is_revoked = known->revocation >
                      (known->has_certificate ? known->certificate.number : 0);

    return !is->has_ca ||
           (is->is_gateway && (is_revoked || is->s->options->new_password));
}

static int renew_credentials(struct issuer *is)
{
    struct app_session *s = is->s;
    int err = create_folder(is);

    if (err == 0 && renews_password(is))
        err = issue_password(is);
    else if (err == 0 && !is->is_gateway)
        err = app_folder_set_password(s, &is->folder, NULL);
    if (err == 0 && is->has_ca)
        err = issue_certificate(is);
    return err < 0 ? err : app_folder_finish(s, &is->folder);
}

static int renew_application(struct app_session *s)
{
    bool was_revoked =
        s->credentials.has_certificate &&
        s->credentials.certificate.number < s->credentials.revocation;
    struct issuer is;
    int err = open_issuer(&is, s);

    if (err == 0 && !s->has_user)
        err = err_set(&s->msg, ERR_NOTFOUND,
                      "there is no such user; see \"chorad app list\", or run "
                      "\"chorad app add\"");
    if (err == 0)
        err = renew_credentials(&is);
    close_issuer(&is);
    if (err < 0)
        return err_wrap(&s->msg, err, "cannot renew %s", s->shown);
    (void)printf(
        "The application %s has new credentials. %s\n", s->shown,
        renews_password(&is)
            ? "Its old password no longer works."
            : "Certificates that are not revoked work until they expire.");
    if (was_revoked)
        (void)printf("It was revoked, and now has access again. To end that, "
                     "run \"chorad app revoke %s\".\n",
                     s->shown);
    print_folder(&is);
    if (needs_password(&is) && is.folder.password == NULL)
        (void)puts("Its password is unchanged, so add the file \"password\" "
                   "from its old folder.");
    if (!app_is_application(s->name, &s->user_roles))
        app_warn(s,
                 "%s is an administrator, so these credentials give full "
                 "access to the cluster.",
                 s->shown);
    return 0;
}

int application_renew_run(const struct options *options)
{
    return app_session_run(options, renew_application);
}
