/* Implements "chorad app revoke" and "chorad app remove", which withdraw access. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"
#include "chorad/member_status.h"
#include "chorad/pki.h"

#include <string.h>

struct app_revoke_options {
    bool check;
    struct connection_options connection;
};

static bool is_own_user(struct app_session *s)
{
    const struct client_config *config = &s->connection.config;
    struct certificate_record record;

    return (config->user != NULL && strcmp(config->user, s->name) == 0) ||
           (config->cert_file != NULL &&
            pki_read_client(config->cert_file, &s->arena, &record) &&
            bytes_cmp(record.user, bytes_of_string(s->name)) == 0);
}

static bool is_known_name(const struct app_session *s)
{
    return s->has_user || s->credentials.has_certificate ||
           s->credentials.revocation > 0;
}

static int revoke_credentials(struct app_session *s)
{
    const struct revocation revocation = {
        bytes_of_string(s->name),
        revocation_next_number(s->credentials.revocation,
                               clock_wall_ns() / NS_PER_MS)};

    if (is_own_user(s))
        return err_set(&s->msg, ERR_INVALID,
                       "the command would lock itself out; run it as another "
                       "user that has "
                       "the root role");
    s->credentials.revocation = revocation.number;
    return admin_revoke(s->admin, &s->roles, revocation, &s->msg);
}

/* Returns whether the revocation is known to be in force. */
static bool confirm_revocation(struct app_session *s)
{
    if (!s->has_auth)
        app_warn(s, "authentication is disabled, so a client needs no user to "
                    "read and write.");
    if (tool_check_enforcement(s->admin, FEATURE_REVOCATIONS,
                               "the revocation") != EXIT_OK)
        app_warn(
            s,
            "the revocation is stored, but the old certificates of %s may "
            "still work at the members above. To check again without "
            "revoking newer credentials, run: chorad app revoke %s --check",
            s->shown, s->shown);
    return !s->is_incomplete;
}

/* A revocation of a misspelled name looks like that of a removed application. */
static void caution_of_missing_user(const struct app_session *s)
{
    if (!s->has_user)
        app_caution(
            "there is no user %s. Unless it was removed earlier, check the "
            "spelling with \"chorad app list\".",
            s->shown);
}

static int revoke_application(struct app_session *s)
{
    bool is_known = is_known_name(s);
    int err = revoke_credentials(s);

    if (err < 0)
        return err_wrap(&s->msg, err, "cannot revoke %s", s->shown);
    if (is_known)
        caution_of_missing_user(s);
    else
        app_warn(s,
                 "there is no user %s, so check the spelling with \"chorad app "
                 "list\". "
                 "Certificates with that name are revoked nevertheless.",
                 s->shown);
    if (confirm_revocation(s))
        (void)printf(s->has_user
                         ? "All certificates, passwords and logins of %s are "
                           "revoked, on all members.\n"
                         : "Any certificate with the name %s is refused on all "
                           "members.\n",
                     s->shown);
    if (s->has_user)
        (void)printf("To issue new credentials, run: chorad app renew %s\n",
                     s->shown);
    if (s->has_user && !s->credentials.has_certificate &&
        s->connection.config.cert_file != NULL)
        (void)printf(
            "A new certificate from your own CA needs OU=%s in its subject.\n",
            arena_take_string(&s->arena,
                              revocation_unit(s->credentials.revocation)));
    return 0;
}

static int check_revocation(struct app_session *s)
{
    char time[UTC_TEXT_SIZE];

    if (s->credentials.revocation == 0)
        return err_set(&s->msg, ERR_NOTFOUND,
                       "the cluster has no revocation of %s; to make one, run "
                       "the command without --check",
                       s->shown);
    caution_of_missing_user(s);
    if (confirm_revocation(s))
        (void)printf(
            "The revocation of %s from %s is in force on all members.\n",
            s->shown,
            utc_format(time, (int64_t)(s->credentials.revocation / 1000)));
    return 0;
}

static int application_revoke_run(const struct invocation *call)
{
    const struct app_revoke_options *options = call->options;

    return app_session_run(call, &options->connection,
                           options->check ? check_revocation
                                          : revoke_application);
}

static const struct flag app_revoke_flags[] = {
    {"check", FLAG_IN(app_revoke_options, check), NULL, NULL,
     "Revoke nothing. Check that all members enforce the latest revocation."},
    OWN_MEMBER_FLAG(app_revoke_options, connection),
    CONNECTION_FLAGS(app_revoke_options, connection),
    FLAGS_END,
};

static const char app_revoke_help[] =
    "The members close their connections, and refuse them from now on. The\n"
    "user keeps its permissions; \"chorad app renew\" issues new credentials.\n"
    "Exit status: 0 all members enforce the revocation, 1 failure, 3 the\n"
    "revocation is stored, but the command has printed a warning.";

const struct command app_revoke_command = {
    .name = "app revoke",
    .args = "<name>",
    .min_args = 1,
    .max_args = 1,
    .brief = "invalidate all of a user's certificates, passwords and logins",
    .help = app_revoke_help,
    .flags = app_revoke_flags,
    .options_size = sizeof(struct app_revoke_options),
    .run = application_revoke_run,
};

/* ---- remove ---- */

struct app_remove_options {
    struct connection_options connection;
};

/* Limits belong to prefixes, whose keys stay and which other applications may write. */
static void print_remaining_limits(struct app_session *s,
                                   const struct app_grants *grants)
{
    for (size_t i = 0; i < grants->count; i++) {
        struct bytes key = codec_bytes(grants->items[i]->key);
        uint64_t limit_bytes;

        if (admin_find_space_limit(&s->roles, key, &limit_bytes))
            (void)printf("A limit stays too. To remove it, run: chorad space "
                         "limit %s none\n",
                         arena_take_string(&s->arena, quote_shell_text(key)));
    }
}

/* The revocation comes first, so that a second run knows the name without the user. */
static int delete_application(struct app_session *s, const char **sharer)
{
    int err = app_find_sharer(s, sharer);

    if (err == 0 && (s->has_user || admin_has_valid_record(&s->credentials)))
        err = revoke_credentials(s);
    if (err == 0)
        err = admin_delete_user(s->admin, arena_strdup(&s->arena, s->name),
                                &s->msg);
    if (err == 0)
        err = admin_forget_certificates(s->admin, &s->roles,
                                        bytes_of_string(s->name), &s->msg);
    if (err == 0 && *sharer == NULL)
        err = admin_delete_role(s->admin, s->name, &s->msg);
    return err;
}

/* A repeated removal succeeds, but claims only what this run has deleted. */
static void print_removal(struct app_session *s, bool has_deleted_role)
{
    bool is_confirmed;

    caution_of_missing_user(s);
    is_confirmed = confirm_revocation(s);
    if (s->has_user) {
        (void)printf("The user %s is deleted%s. Its keys stay.\n", s->shown,
                     is_confirmed
                         ? ", and its credentials are revoked on all members"
                         : "");
        return;
    }
    if (has_deleted_role)
        (void)printf("Deleted the role %s, which no user had. Its keys stay.",
                     s->shown);
    else
        (void)printf("There was no user to delete.");
    if (is_confirmed)
        (void)printf(
            " Any certificate with the name %s is refused on all members.",
            s->shown);
    (void)putchar('\n');
}

static int remove_application(struct app_session *s)
{
    const char *sharer = NULL;
    struct app_grants grants;
    int err = app_read_grants(s, &s->user_roles, &grants);

    if (!app_is_application(s->name, &s->user_roles))
        err = err_set(&s->msg, ERR_INVALID,
                      "it is an administrator; run \"chorad app revoke\", and "
                      "then delete "
                      "the user with etcdctl");
    else if (!is_known_name(s))
        err = err_set(&s->msg, ERR_NOTFOUND,
                      "there is no such user; see \"chorad app list\". For the "
                      "certificates "
                      "of a deleted user, run \"chorad app revoke\"");
    if (err == 0)
        err = delete_application(s, &sharer);
    if (err < 0)
        return err_wrap(&s->msg, err, "cannot remove %s", s->shown);
    print_removal(s, sharer == NULL && admin_names_have(&s->roles, s->name));
    if (sharer != NULL)
        (void)printf("The role %s stays, because the user %s has it.\n",
                     s->shown, sharer);
    print_remaining_limits(s, &grants);
    return 0;
}

static int application_remove_run(const struct invocation *call)
{
    const struct app_remove_options *options = call->options;

    return app_session_run(call, &options->connection, remove_application);
}

static const struct flag app_remove_flags[] = {
    OWN_MEMBER_FLAG(app_remove_options, connection),
    CONNECTION_FLAGS(app_remove_options, connection),
    FLAGS_END,
};

static const char app_remove_help[] =
    "Its keys and their limits stay, and so does a role that another user\n"
    "has. Exit status: as for \"chorad app revoke\".";

const struct command app_remove_command = {
    .name = "app remove",
    .args = "<name>",
    .min_args = 1,
    .max_args = 1,
    .brief = "revoke an application, and delete its user and its role",
    .help = app_remove_help,
    .flags = app_remove_flags,
    .options_size = sizeof(struct app_remove_options),
    .run = application_remove_run,
};
