/* Implements "chorad space limit", which sets or removes the limit of a prefix. */
#include "internal.h"

#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/member_status.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct limit_options {
    struct connection_options connection;
};

struct limit_change {
    struct bytes prefix;
    char *shown; /* the prefix, as a word for a shell */
    bool removes;
    uint64_t limit_bytes;
};

static int read_limit_change(char *const args[], struct limit_change *change,
                             struct errmsg *msg)
{
    const char *size = args[1];
    struct errmsg why = {""};

    change->prefix = bytes_of_string(args[0]);
    change->removes = strcmp(size, "none") == 0;
    if (change->prefix.len == 0)
        return err_set(msg, ERR_INVALID,
                       "the prefix is empty; to limit all keys, set "
                       "--quota-backend-bytes");
    if (change->removes ||
        flags_read_limit(size, &change->limit_bytes, &why) == 0)
        return 0;
    return err_set(msg, ERR_INVALID, "%s To remove the limit, write none.",
                   why.text);
}

/* Prints the usage only if the endpoint reports it. */
static void print_new_limit(struct admin *admin,
                            const struct limit_change *change)
{
    char *limit = size_text(change->limit_bytes);
    uint64_t bytes;

    (void)printf("The limit of %s is %s (%" PRIu64 " bytes).", change->shown,
                 limit, change->limit_bytes);
    if (space_ask_used_bytes(admin, change->prefix, &bytes, NULL) == 0) {
        char *used = size_text(bytes);

        (void)printf(" It uses %s%s.", used,
                     bytes >= change->limit_bytes
                         ? ", so puts there are refused until it uses less"
                         : "");
        free(used);
    }
    (void)putchar('\n');
    (void)fflush(stdout);
    free(limit);
}

static int change_limit(struct admin *admin, const struct limit_change *change)
{
    struct errmsg msg = {""};
    int err = admin_connect_configured(admin, &msg);

    if (err == 0)
        err = admin_set_space_limit(
            admin, change->prefix,
            change->removes ? NULL : &change->limit_bytes, &msg);
    if (change->removes && (err == 0 || err == ERR_NOTFOUND)) {
        (void)printf(err == 0 ? "The limit of %s is removed.\n"
                              : "The prefix %s has no limit of its own.\n",
                     change->shown);
        return EXIT_OK;
    }
    if (err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY)
        (void)err_wrap(&msg, err,
                       "the command needs a user with the root role");
    if (err < 0) {
        (void)err_wrap(&msg, err, "cannot change the limit");
        return tool_fail(&msg);
    }
    print_new_limit(admin, change);
    return tool_check_enforcement(admin, FEATURE_SPACE_LIMITS, "the limit");
}

static int space_limit_run(const struct invocation *call)
{
    const struct limit_options *options = call->options;
    struct limit_change change = {0};
    struct tool_connection connection;
    struct errmsg msg = {""};
    int code;

    if (read_limit_change(call->args, &change, &msg) < 0)
        return tool_misuse(msg.text);
    code = tool_connection_find(&connection, &options->connection);
    if (code == EXIT_OK) {
        struct admin *admin = tool_connection_admin(&connection);

        change.shown = quote_shell_text(change.prefix);
        code = change_limit(admin, &change);
        free(change.shown);
        admin_close(admin);
    }
    tool_connection_advise(&connection, code);
    tool_connection_close(&connection);
    return code;
}

static const struct flag space_limit_flags[] = {
    OWN_MEMBER_FLAG(limit_options, connection),
    CONNECTION_FLAGS(limit_options, connection),
    FLAGS_END,
};

static const char space_limit_help[] =
    "The size is a number of bytes, or has a unit, as in 100MB or 8GiB.\n"
    "A put that does not fit is refused, until a compaction frees space or\n"
    "the limit is raised. Reads, deletes and other prefixes continue. With\n"
    "authentication, the user needs the root role. Exit status: 0 success,\n"
    "1 failure, 3 the limit is set, but some member may not enforce it.";

const struct command space_limit_command = {
    .name = "space limit",
    .args = "<prefix> <size>|none",
    .min_args = 2,
    .max_args = 2,
    .brief = "limit the bytes under a prefix, including its old revisions",
    .help = space_limit_help,
    .flags = space_limit_flags,
    .options_size = sizeof(struct limit_options),
    .run = space_limit_run,
};
