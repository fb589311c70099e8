/* Implements "chorad history": turns the flags into a query, and calls chorad.Audit/Search. */
#include "internal.h"

#include "chorad/backup.h"
#include "chorad/base/clock.h"
#include "chorad/base/key_prefix.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"
#include "chorad/host_identity.h"
#include "cmd/connection.h"

#include <stdlib.h>
#include <string.h>

struct history_command {
    struct options options; /* in which --user is only a login */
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
static void take_user_condition(struct options *options)
{
    const char *login = getenv("ETCDCTL_USER");

    if (options->by != NULL ||
        !tool_is_from_flag(options->user, "ETCDCTL_USER") ||
        (strchr(options->user, ':') != NULL &&
         !is_host_identity(options->user)) ||
        tool_is_from_flag(options->password, "ETCDCTL_PASSWORD") ||
        (options->password != NULL && login == NULL))
        return;
    options->by = options->user;
    options->user = login;
}

static int read_history_query(struct history_command *c, struct errmsg *msg)
{
    const struct options *options = &c->options;
    Chorad__AuditQuery *query = &c->query;

    if (options->n_args > 0 && options->prefix != NULL)
        return err_set(msg, ERR_INVALID,
                       "pass either a key or --prefix PREFIX, not both");
    if (options->n_args == 0 && options->prefix == NULL &&
        options->by == NULL && options->since == NULL)
        return err_set(msg, ERR_INVALID,
                       "pass a key, --prefix, --since, or a user with --by");
    if ((options->n_args > 0 && options->args[0][0] == '\0') ||
        (options->by != NULL && options->by[0] == '\0'))
        return err_set(msg, ERR_INVALID,
                       "the key or the user is empty; for all keys, pass "
                       "--prefix ''");
    if (options->last > AUDIT_LIMIT_MAX || options->until_revision > INT64_MAX)
        return err_set(msg, ERR_INVALID,
                       "--limit must be at most 1000, and --until-revision a "
                       "revision; use it to see older changes");
    c->prefix = bytes_of_string(options->n_args > 0       ? options->args[0]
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
    query->limit = (uint32_t)options->last;
    if (options->since != NULL &&
        backup_time_parse(options->since, clock_wall_ns() / NS_PER_MS,
                          &query->since, msg) < 0)
        return err_wrap(msg, ERR_INVALID, "--since");
    return 0;
}

static void put_connection_flag(struct buf *out, const char *flag,
                                const char *value, const char *variable)
{
    if (!tool_is_from_flag(value, variable))
        return;
    buf_printf(out, " --%s ", flag);
    quote_shell_word(out, bytes_of_string(value));
}

/* The variables still apply to the next command. A password is never repeated. */
static void put_connection_flags(struct buf *out, const struct options *options,
                                 const struct tool_connection *connection)
{
    if (options->cluster.dir != NULL) {
        buf_printf(out, " --dir ");
        quote_shell_word(out, bytes_of_string(options->cluster.dir));
    }
    put_connection_flag(out, "endpoints", options->endpoints,
                        "ETCDCTL_ENDPOINTS");
    put_connection_flag(out, "cacert", options->cacert, "ETCDCTL_CACERT");
    put_connection_flag(out, "cert", options->cert, "ETCDCTL_CERT");
    put_connection_flag(out, "key", options->key, "ETCDCTL_KEY");
    if (options->insecure_skip_tls_verify)
        buf_printf(out, " --insecure-skip-tls-verify");
    if (tool_is_from_flag(options->user, "ETCDCTL_USER"))
        put_connection_flag(out, "user", connection->config.user,
                            "ETCDCTL_USER");
}

static int ask_history(struct admin *admin, const Chorad__AuditQuery *query,
                       const Chorad__AuditResponse **out, struct errmsg *msg)
{
    ProtobufCMessage *response = NULL;
    int err = admin_connect_configured(admin, msg);

    if (err == 0)
        err = admin_call_recent(admin, "/chorad.Audit/Search", &query->base,
                                &chorad__audit_response__descriptor, &response,
                                msg);
    *out = (const Chorad__AuditResponse *)response;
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

static int print_history(const struct history_command *c,
                         const struct tool_connection *connection,
                         struct errmsg *msg)
{
    struct admin *admin = tool_connection_admin(connection);
    struct history_report report = {.query = &c->query, .prefix = c->prefix};
    struct buf flags = {0};
    struct buf out = {0};
    int err = ask_history(admin, &c->query, &report.found, msg);

    if (err == 0) {
        put_connection_flags(&flags, &c->options, connection);
        report.needs_password =
            tool_is_from_flag(c->options.user, "ETCDCTL_USER");
        report.connection_flags = bytes_of(flags.data, flags.len);
        if (strcmp(c->options.write_out, "json") == 0)
            history_print_json(&out, &report);
        else
            history_print_table(&out, &report);
        if (fwrite(out.data, 1, out.len, stdout) != out.len ||
            fflush(stdout) != 0)
            err = err_set(msg, ERR_IO, "cannot write to standard output");
    }
    buf_close(&flags);
    buf_close(&out);
    admin_close(admin);
    return err < 0 ? err_wrap(msg, err, "cannot show the history") : 0;
}

int history_command_run(const struct options *options)
{
    struct history_command c = {.options = *options,
                                .query = CHORAD__AUDIT_QUERY__INIT};
    struct tool_connection connection;
    struct errmsg msg = {""};
    int code;

    if (strcmp(options->write_out, "table") != 0 &&
        !print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    take_user_condition(&c.options);
    if (read_history_query(&c, &msg) < 0) {
        buf_close(&c.range_end);
        return tool_misuse(msg.text);
    }
    code = tool_connection_find(&connection, &c.options);
    if (code == EXIT_OK && print_history(&c, &connection, &msg) < 0)
        code = tool_fail(&msg);
    tool_connection_advise(&connection, code);
    tool_connection_close(&connection);
    buf_close(&c.range_end);
    return code;
}
