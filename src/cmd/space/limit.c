/* Implements "chorad space limit", which sets or removes the limit of a prefix. */
#include "internal.h"

#include "chorad/base/quota_full.h"
#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/member_status.h"
#include "cmd/typed_prefix.h"

#include <stdlib.h>
#include <string.h>

struct limit_options {
    bool each;
    struct connection_options connection;
};

static int read_limit_change(char *const args[], bool is_each_folder,
                             struct limit_change *change, struct errmsg *msg)
{
    const struct bytes prefix = bytes_of_string(args[0]);
    const char *size = args[1];
    struct errmsg why = {""};

    change->target = (struct admin_limited){prefix, is_each_folder};
    change->removes = strcmp(size, "none") == 0;
    if (is_each_folder && !space_scope_accepts(SPACE_EACH_FOLDER, prefix) &&
        prefix_find_slip(prefix) != PREFIX_NO_SLASH)
        (void)prefix_warn_of_slip(prefix);
    /* Without the slash, all keys would be in one folder, and so share one limit. */
    if (is_each_folder && !space_scope_accepts(SPACE_EACH_FOLDER, prefix))
        return err_set(msg, ERR_INVALID,
                       "--each limits the folders under a prefix that ends "
                       "with a slash; add the slash to the prefix");
    if (prefix.len == 0)
        return err_set(msg, ERR_INVALID,
                       "the prefix is empty; to limit all keys, set "
                       "--quota-backend-bytes");
    if (change->removes ||
        flags_read_limit(size, &change->limit_bytes, &why) == 0)
        return 0;
    return err_set(msg, ERR_INVALID, "%s To remove the limit, write none.",
                   why.text);
}

void space_warn_of_quota(uint64_t limit_bytes, uint64_t quota_bytes)
{
    char *quota;

    if (quota_can_honour((double)quota_bytes, (double)limit_bytes))
        return;
    quota = size_text(quota_bytes);
    (void)fprintf(stderr,
                  "Warning: the limit is more than half of the %s quota, so "
                  "writes can fill the database before they reach the limit. "
                  "Lower the limit, or raise the quota.\n",
                  quota);
    free(quota);
}

void space_print_removal(struct admin_limited target)
{
    bool has_dash = bytes_has_prefix(target.prefix, bytes_of_string("-"));
    char *shown = quote_shell_text(target.prefix);

    (void)fprintf(
        stderr, "To remove its limit, run: chorad space limit %s%s%s none\n",
        target.is_each_folder ? "--each " : "", has_dash ? "-- " : "", shown);
    free(shown);
}

/* A removal that has found its limit may be the correction of a slip. */
static void check_limited_prefix(const struct limit_change *change,
                                 bool had_limit)
{
    enum prefix_slip slip = change->removes && had_limit
                                ? PREFIX_PLAIN
                                : prefix_warn_of_slip(change->target.prefix);

    if (slip == PREFIX_PATTERN && !change->target.is_each_folder)
        (void)fputs("For a limit of each folder under a prefix, use --each.\n",
                    stderr);
    if (slip != PREFIX_PLAIN && !change->removes)
        space_print_removal(change->target);
}

static void print_limit_change(struct admin *admin,
                               const struct limit_change *change,
                               bool had_limit)
{
    Chorad__UsageResponse *usage;
    struct buf out = {0};

    if (space_ask_usage(admin, change->target.prefix, "", 0, &usage, NULL) < 0)
        usage = NULL;
    space_describe_change(&out, change, had_limit, usage);
    (void)fwrite(out.data, 1, out.len, stdout);
    (void)fflush(stdout);
    buf_close(&out);
    check_limited_prefix(change, had_limit);
    if (usage != NULL && !change->removes)
        space_warn_of_quota(change->limit_bytes, usage->quota_bytes);
}

static int change_limit(struct admin *admin, const struct limit_change *change)
{
    struct errmsg msg = {""};
    int err = admin_connect_configured(admin, &msg);

    if (err == 0)
        err = admin_set_space_limit(
            admin, change->target,
            change->removes ? NULL : &change->limit_bytes, &msg);
    if (change->removes && (err == 0 || err == ERR_NOTFOUND)) {
        print_limit_change(admin, change, err == 0);
        return EXIT_OK;
    }
    if (err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY)
        (void)err_wrap(&msg, err,
                       "the command needs a user with the root role");
    if (err < 0) {
        (void)err_wrap(&msg, err, "cannot change the limit");
        return tool_fail(&msg);
    }
    print_limit_change(admin, change, false);
    return tool_check_enforcement(admin,
                                  change->target.is_each_folder
                                      ? FEATURE_FOLDER_LIMITS
                                      : FEATURE_SPACE_LIMITS,
                                  "the limit");
}

static int space_limit_run(const struct invocation *call)
{
    const struct limit_options *options = call->options;
    struct limit_change change = {0};
    struct tool_connection connection;
    struct errmsg msg = {""};
    int code;

    if (read_limit_change(call->args, options->each, &change, &msg) < 0)
        return tool_misuse(msg.text);
    code = tool_connection_find(&connection, &options->connection);
    if (code == EXIT_OK) {
        struct admin *admin = tool_connection_admin(&connection);

        change.shown = quote_shell_text(change.target.prefix);
        code = change_limit(admin, &change);
        free(change.shown);
        admin_close(admin);
    }
    tool_connection_advise(&connection, code);
    tool_connection_close(&connection);
    return code;
}

static const struct flag space_limit_flags[] = {
    {"each", FLAG_IN(limit_options, each), NULL, NULL,
     "Give each folder under the prefix this limit, also those that appear "
     "later."},
    OWN_MEMBER_FLAG(limit_options, connection),
    CONNECTION_FLAGS(limit_options, connection),
    FLAGS_END,
};

static const char space_limit_help[] =
    "The size is a number of bytes, or has a unit, as in 100MB or 8GiB.\n"
    "A put that does not fit is refused, until a compaction frees space or\n"
    "the limit is raised. Reads, deletes and other prefixes continue.\n"
    "With --each, the prefix ends with a slash. A folder's own limit replaces\n"
    "that of --each, and a key directly under the prefix counts as a folder.\n"
    "With authentication, the user needs the root role. Exit status: 0 "
    "success,\n"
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
