/* Implements "chorad undo": checks the flags, opens the three revisions and
 * runs the undo. */
#include "connection.h"
#include "undo_print.h"

#include <inttypes.h>
#include <string.h>

struct undo_command {
    const struct options *options;
    struct undo_cluster cluster;
    struct undo_header header;
    struct undo_run run;
    struct undo_printer printer;
};

static const char *find_undo_misuse(const struct options *options)
{
    if (options->prefix == NULL)
        return "--prefix is required; use --prefix '' for all keys";
    if ((options->to_revision != 0) == (options->to_time != NULL))
        return "specify either --to-revision, with a revision of at least 1, "
               "or --to-time";
    if (options->to_time != NULL)
        return "--to-time needs the time marks of a backup. Find the revision "
               "on the console's Changes page, and pass it as --to-revision";
    if (options->overwrite && options->until_revision != 0)
        return "--overwrite and --until-revision cannot be combined";
    if (options->until_revision != 0 &&
        options->until_revision <= options->to_revision)
        return "--until-revision must be greater than --to-revision";
    return NULL;
}

static int check_not_future(const struct undo_command *command,
                            const char *flag, uint64_t revision,
                            struct errmsg *msg)
{
    if (revision <= (uint64_t)command->header.revision)
        return 0;
    return err_set(msg, ERR_FUTURE_REV,
                   "%s %" PRIu64 " is after the cluster's current revision, "
                   "%" PRId64,
                   flag, revision, command->header.revision);
}

static int choose_revisions(struct undo_command *command, struct errmsg *msg)
{
    const struct options *options = command->options;
    int err = undo_read_header(&command->cluster, &command->header, msg);

    if (err < 0)
        return err_wrap(msg, err, "cannot read from the cluster");
    err = check_not_future(command, "--to-revision", options->to_revision, msg);
    if (err == 0)
        err = check_not_future(command, "--until-revision",
                               options->until_revision, msg);
    command->run.target_revision = (int64_t)options->to_revision;
    command->run.until_revision = options->overwrite
                                      ? command->header.revision
                                      : (int64_t)options->until_revision;
    return err;
}

static int open_revision(struct undo_command *command, int64_t revision,
                         struct undo_source **out, struct errmsg *msg)
{
    int err = undo_history_open(&command->cluster, revision, out, msg);

    if (err != ERR_COMPACTED)
        return err;
    return err_set(msg, err,
                   "revision %" PRId64 " has been compacted; choose a later "
                   "revision, or restore a snapshot",
                   revision);
}

static int open_sources(struct undo_command *command, struct errmsg *msg)
{
    struct undo_run *run = &command->run;
    int err = open_revision(command, run->target_revision, &run->target, msg);

    if (err == 0 && run->until_revision != 0 &&
        run->until_revision != command->header.revision)
        err = open_revision(command, run->until_revision, &run->until, msg);
    if (err == 0)
        err = undo_history_open(&command->cluster, command->header.revision,
                                &run->current, msg);
    return err;
}

static void close_source(struct undo_source *source)
{
    if (source != NULL)
        source->close(source);
}

static int execute_and_print(struct undo_command *command)
{
    struct undo_result result;
    struct errmsg msg = {""};
    int err;

    command->printer.start_revision = command->header.revision;
    undo_print_begin(&command->printer);
    err = undo_execute(&command->run, &result, &msg);
    undo_print_end(&command->printer, &result, err < 0 ? &msg : NULL);
    if (fflush(stdout) != 0 && err == 0)
        err = err_set(&msg, ERR_IO, "cannot write to standard output");
    if (err < 0) {
        (void)tool_fail(&msg);
        if (command->run.apply)
            (void)fputs("The undo may be incomplete. It is safe to run the "
                        "command again.\n",
                        stderr);
        return EXIT_FAILED;
    }
    return result.counts[UNDO_CHANGED_SINCE] + result.counts[UNDO_LEASE_GONE] +
                       result.counts[UNDO_TOO_LARGE] >
                   0
               ? EXIT_DAMAGED
               : EXIT_OK;
}

static int undo_connected(const struct options *options,
                          struct undo_cluster cluster)
{
    struct undo_command command = {
        .options = options,
        .cluster = cluster,
        .run = {.cluster = &command.cluster,
                .apply = options->yes,
                .report = undo_print_key,
                .arg = &command.printer},
        .printer = {.run = &command.run,
                    .json = strcmp(options->write_out, "json") == 0,
                    .source = "history"}};
    struct errmsg msg = {""};
    int err = choose_revisions(&command, &msg);
    int code;

    if (err == 0)
        err = open_sources(&command, &msg);
    code = err < 0 ? tool_fail(&msg) : execute_and_print(&command);
    close_source(command.run.target);
    close_source(command.run.until);
    close_source(command.run.current);
    return code;
}

int undo_command_run(const struct options *options)
{
    const char *misuse = find_undo_misuse(options);
    struct tool_connection connection;
    struct client *client = NULL;
    struct errmsg msg = {""};
    int code;

    if (misuse != NULL)
        return tool_misuse(misuse);
    if (!print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    if (tool_connection_init(&connection, options, &msg) < 0)
        code = tool_misuse(msg.text);
    else if (client_open(&connection.config, &client, &msg) < 0)
        code = tool_fail(&msg);
    else
        code = undo_connected(
            options,
            (struct undo_cluster){.client = client,
                                  .timeout_ns = connection.timeout_ns,
                                  .prefix = bytes_of_string(options->prefix)});
    client_close(client);
    tool_connection_close(&connection);
    return code;
}
