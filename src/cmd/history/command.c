/* Implements "chorad history": turns the flags into a query, and calls chorad.Audit/Search. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/key_prefix.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"
#include "chorad/host_identity.h"
#include "cmd/connection.h"
#include "cmd/typed_prefix.h"

#include <stdlib.h>
#include <string.h>

struct history_options {
    const char *key; /* the argument, or NULL */
    const char *prefix;
    const char *by;
    const char *since;
    uint64_t until_revision;
    uint64_t limit;
    const char *write_out;
    struct connection_options connection;
};

struct history_search {
    const struct history_options *options; /* in which --user is only a login */
    Chorad__AuditQuery query;
    struct bytes prefix;
    struct buf range_end;
};

/* "member:NAME:ID" has colons, but no password. */
static bool is_host_identity(const char *user)
{
    return bytes_has_prefix(bytes_of_string(user),
                            bytes_of_string(HOST_IDENTITY_PREFIX)) &&
           strchr(user, ':') != strrchr(user, ':');
}

/* As in every command, --user with a password is the login. Without one it is a condition,
 * and the login comes from ETCDCTL_USER or a certificate. */
static void take_user_condition(struct connection_options *options,
                                const char **by)
{
    const char *login = getenv("ETCDCTL_USER");

    if (*by != NULL || !flag_is_given(options->user) ||
        (strchr(options->user.text, ':') != NULL &&
         !is_host_identity(options->user.text)) ||
        flag_is_given(options->password) ||
        (options->password.text != NULL && login == NULL))
        return;
    *by = options->user.text;
    options->user = (struct flag_text){login, FLAG_FROM_VARIABLE};
}

static int read_history_query(struct history_search *c, struct errmsg *msg)
{
    const struct history_options *options = c->options;
    Chorad__AuditQuery *query = &c->query;

    if (options->key != NULL && options->prefix != NULL)
        return err_set(msg, ERR_INVALID,
                       "pass either a key or --prefix PREFIX, not both");
    if (options->key == NULL && options->prefix == NULL &&
        options->by == NULL && options->since == NULL)
        return err_set(msg, ERR_INVALID,
                       "pass a key, --prefix, --since, or a user with --by");
    if ((options->key != NULL && options->key[0] == '\0') ||
        (options->by != NULL && options->by[0] == '\0'))
        return err_set(msg, ERR_INVALID,
                       "the key or the user is empty; for all keys, pass "
                       "--prefix ''");
    if (options->limit > AUDIT_LIMIT_MAX || options->until_revision > INT64_MAX)
        return err_set(msg, ERR_INVALID,
                       "--limit must be at most 1000, and --until-revision a "
                       "revision; use it to see older changes");
    c->prefix = bytes_of_string(options->key != NULL      ? options->key
                                : options->prefix != NULL ? options->prefix
                                                          : "");
    query->key = audit_binary(c->prefix);
    if (options->prefix != NULL) {
        key_prefix_end(&c->range_end, c->prefix);
        query->range_end =
            (ProtobufCBinaryData){c->range_end.len, c->range_end.data};
        /* As in etcd's clients, all keys begin at "\0". */
        query->key.len += query->key.len == 0;
    }
    if (options->by != NULL)
        query->user = audit_binary(bytes_of_string(options->by));
    query->until_revision = (int64_t)options->until_revision;
    query->limit = (uint32_t)options->limit;
    return 0;
}

/* Takes the key from the arguments, after those that belong to --since. */
static int read_history_words(struct history_search *c,
                              const struct invocation *call, struct errmsg *msg)
{
    struct history_options *options = call->options;
    uint64_t now_ms = clock_wall_ns() / NS_PER_MS;
    char **args = call->args;
    int n_args = call->n_args;
    int err = 0;

    if (options->since != NULL) {
        char *since =
            history_join_since(options->since, &args, &n_args, now_ms);

        err = history_parse_since(since, now_ms, &c->query.since, msg);
        if (n_args == 1 && history_key_continues_since(since, args[0]))
            err = err_set(msg, ERR_INVALID,
                          "cannot use the word %s; write a time such as 17:00, "
                          "17:00+01:00 or \"yesterday 17:00\"",
                          args[0]);
        free(since);
    }
    if (err < 0)
        return err_wrap(msg, err, "--since");
    if (n_args > 1)
        return err_set(msg, ERR_INVALID,
                       "there are %d arguments, but the command takes one key; "
                       "quote a key or a time that has blanks",
                       n_args);
    options->key = n_args > 0 ? args[0] : NULL;
    return 0;
}

static void put_connection_flag(struct buf *out, const char *flag,
                                struct flag_text value)
{
    if (!flag_is_given(value) || value.text == NULL)
        return;
    buf_printf(out, " --%s ", flag);
    quote_shell_word(out, bytes_of_string(value.text));
}

/* The variables still apply to the next command. A password is never repeated. */
static void put_connection_flags(struct buf *out,
                                 const struct connection_options *options,
                                 const struct tool_connection *connection)
{
    const char *user = connection->config.user;

    if (options->dir != NULL) {
        buf_printf(out, " --dir ");
        quote_shell_word(out, bytes_of_string(options->dir));
    }
    put_connection_flag(out, "endpoints", options->endpoints);
    put_connection_flag(out, "discovery-srv", options->discovery_srv);
    put_connection_flag(out, "discovery-srv-name", options->discovery_srv_name);
    put_connection_flag(out, "cacert", options->cacert);
    put_connection_flag(out, "cert", options->cert);
    put_connection_flag(out, "key", options->key);
    if (options->insecure_skip_tls_verify)
        buf_printf(out, " --insecure-skip-tls-verify");
    if (user != NULL && (strchr(user, ':') == NULL || is_host_identity(user)))
        put_connection_flag(out, "user",
                            (struct flag_text){user, options->user.origin});
}

static int call_audit_search(struct admin *admin, Chorad__AuditQuery *query,
                             const Chorad__AuditResponse **out,
                             struct errmsg *msg)
{
    ProtobufCMessage *response = NULL;
    int err;

    query->now = clock_wall_ns() / NS_PER_MS;
    err =
        admin_call_recent(admin, "/chorad.Audit/Search", &query->base,
                          &chorad__audit_response__descriptor, &response, msg);
    *out = (const Chorad__AuditResponse *)response;
    return err;
}

/* The first search leaves out most routine records, which only few keys need. */
static int ask_history(struct admin *admin, Chorad__AuditQuery *query,
                       const Chorad__AuditResponse **out, struct errmsg *msg)
{
    int err = admin_connect_configured(admin, msg);

    query->may_skip_routine = true;
    if (err == 0)
        err = call_audit_search(admin, query, out, msg);
    query->may_skip_routine = false;
    if (err == 0 && (*out)->needs_full_search)
        err = call_audit_search(admin, query, out, msg);
    if (err == ERR_UNSUPPORTED)
        return err_set(msg, err,
                       "every endpoint that responded is etcd, its gRPC proxy, "
                       "or chorad 0.3.0 or older; pass a newer member in "
                       "--endpoints");
    if (err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY)
        return err_wrap(msg, err,
                        "the command needs the root role; log in with --user "
                        "NAME:PASSWORD, ETCDCTL_USER or a certificate");
    return err;
}

static int print_history(struct history_search *c,
                         const struct tool_connection *connection,
                         struct errmsg *msg)
{
    struct admin *admin = tool_connection_admin(connection);
    struct history_report report = {.query = &c->query, .prefix = c->prefix};
    const char *by = c->options->by;
    struct arena arena = {0};
    struct buf flags = {0};
    struct buf out = {0};
    int err = ask_history(admin, &c->query, &report.found, msg);

    if (err == 0) {
        CHECK(report.found != NULL);
        report.received_ms = clock_wall_ns() / NS_PER_MS;
        put_connection_flags(&flags, &c->options->connection, connection);
        if (by != NULL)
            report.user =
                quote_login(&arena, bytes_of_string(by), is_host_identity(by))
                    .marked;
        report.needs_password = flag_is_given(c->options->connection.user);
        report.connection_flags = bytes_of(flags.data, flags.len);
        if (strcmp(c->options->write_out, "json") == 0)
            history_print_json(&out, &report);
        else
            history_print_table(&out, &report);
        if (fwrite(out.data, 1, out.len, stdout) != out.len ||
            fflush(stdout) != 0)
            err = err_set(msg, ERR_IO, "cannot write to standard output");
        if (c->options->prefix != NULL && report.found->n_records == 0)
            prefix_explain_no_match(bytes_of_string(c->options->prefix));
    }
    arena_close(&arena);
    buf_close(&flags);
    buf_close(&out);
    admin_close(admin);
    return err < 0 ? err_wrap(msg, err, "cannot show the history") : 0;
}

static int history_run(const struct invocation *call)
{
    struct history_options *options = call->options;
    struct history_search c = {.options = options,
                               .query = CHORAD__AUDIT_QUERY__INIT};
    struct tool_connection connection;
    struct errmsg msg = {""};
    int code;

    if (strcmp(options->write_out, "table") != 0 &&
        !print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    take_user_condition(&options->connection, &options->by);
    if (read_history_words(&c, call, &msg) < 0 ||
        read_history_query(&c, &msg) < 0) {
        buf_close(&c.range_end);
        return tool_misuse(msg.text);
    }
    code = tool_connection_find(&connection, &options->connection);
    if (code == EXIT_OK && print_history(&c, &connection, &msg) < 0)
        code = tool_fail(&msg);
    tool_connection_advise(&connection, code);
    tool_connection_close(&connection);
    buf_close(&c.range_end);
    return code;
}

static const struct flag history_flags[] = {
    {"prefix", FLAG_IN(history_options, prefix), "PREFIX", NULL,
     "Show the keys with this prefix. An empty prefix selects all keys."},
    {"by", FLAG_IN(history_options, by), "NAME", NULL,
     "Show the requests of this user. So does --user without a password."},
    {"since", FLAG_IN(history_options, since), "TIME", NULL,
     "Show the changes since a local time or an age, such as 2026-01-31,\n"
     "2026-01-31T12:00, 12:00, today, yesterday or 15m."},
    {"until-revision", FLAG_IN(history_options, until_revision), "N", NULL,
     "Show the changes up to this revision.", .is_positive = true},
    {"limit", FLAG_IN(history_options, limit), "N", "100",
     "Show the newest N puts, N deletes, N rare puts and so on. At most 1000.",
     .is_positive = true},
    REPORT_FORMAT_FLAG(history_options, write_out),
    OWN_MEMBER_FLAG(history_options, connection),
    CONNECTION_FLAGS(history_options, connection),
    FLAGS_END,
};

static const char history_help[] =
    "Searches the audit logs of all members (--audit-log), and the revisions\n"
    "in the store. With only --since or --by, it also shows administration\n"
    "and refused logins. It names the members and the periods whose records\n"
    "are missing. For a key, it ends with the command that reverts its last\n"
    "delete or overwrite.\n"
    "With authentication, the user needs the root role. Log in with\n"
    "--user NAME:PASSWORD, ETCDCTL_USER or a certificate. Unlike in other\n"
    "commands, --user without a password does not prompt: it acts as --by.";

const struct command history_command = {
    .name = "history",
    .args = "[<key>]",
    .max_args = 8, /* with the words of an unquoted --since */
    .brief = "show who has changed a key of a running cluster, and when",
    .help = history_help,
    .flags = history_flags,
    .options_size = sizeof(struct history_options),
    .run = history_run,
};
