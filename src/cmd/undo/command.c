/* Implements "chorad undo": checks the flags, opens the three revisions and
 * runs the undo. */
#include "cmd/undo.h"

#include "cmd/connection.h"
#include "from_backup.h"
#include "print.h"

#include <inttypes.h>
#include <string.h>

struct undo_command {
    const struct options *options;
    struct undo_cluster cluster;
    int64_t start_revision;
    struct backup_location location; /* opened on first use */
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
    if (options->to_time != NULL && !location_is_given(options))
        return "--to-time needs the times in a continuous backup. Pass "
               "--backup-url, or find the revision on the console's Changes "
               "page and pass --to-revision";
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
    if (revision <= (uint64_t)command->start_revision)
        return 0;
    return err_set(msg, ERR_FUTURE_REV,
                   "%s %" PRIu64 " is after the cluster's current revision, "
                   "%" PRId64,
                   flag, revision, command->start_revision);
}

static int open_backup_once(struct undo_command *command, struct errmsg *msg)
{
    int err;

    if (command->location.history != NULL)
        return 0;
    err = location_open(&command->location, command->options, msg);
    return err < 0 ? err : location_choose_history(&command->location, msg);
}

static int find_revision_at_time(struct undo_command *command,
                                 uint64_t *revision, struct errmsg *msg)
{
    struct backup_target target;
    struct backup_mark mark = {0};
    int err = location_read_target(command->options, &target, msg);

    if (err >= 0)
        err = open_backup_once(command, msg);
    if (err >= 0)
        err =
            undo_backup_find_time(&command->location, target.value, &mark, msg);
    if (err < 0)
        return err_wrap(msg, err, "--to-time");
    *revision = mark.revision;
    (void)fprintf(stderr,
                  "The backup's last revision before that time is %" PRIu64
                  ", recorded at %s.\n",
                  mark.revision, backup_time_text(mark.time_ms).text);
    if (mark.revision == command->location.history->head.revision &&
        mark.revision < (uint64_t)command->start_revision)
        (void)fputs("Warning: the backup ends there. Later writes may also be "
                    "older than that time.\n",
                    stderr);
    return 0;
}

static int choose_revisions(struct undo_command *command, struct errmsg *msg)
{
    const struct options *options = command->options;
    uint64_t target = options->to_revision;
    uint64_t until = options->until_revision;
    int err =
        undo_read_revision(&command->cluster, &command->start_revision, msg);

    if (err < 0)
        return err_wrap(msg, err, "cannot read from the cluster");
    if (options->to_time != NULL)
        err = find_revision_at_time(command, &target, msg);
    if (err == 0)
        err = check_not_future(command, "revision", target, msg);
    if (err == 0)
        err = check_not_future(command, "--until-revision", until, msg);
    if (err == 0 && until != 0 && until <= target)
        err = err_set(msg, ERR_INVALID,
                      "--until-revision must be greater than %" PRIu64, target);
    command->run.target_revision = (int64_t)target;
    command->run.until_revision =
        options->overwrite ? command->start_revision : (int64_t)until;
    return err;
}

static int open_revision(struct undo_command *command, int64_t revision,
                         struct undo_source **out, struct errmsg *msg)
{
    int err = undo_history_open(&command->cluster, revision, out, msg);

    if (err != ERR_COMPACTED)
        return err;
    if (!location_is_given(command->options))
        return err_set(msg, err,
                       "revision %" PRId64 " has been compacted; pass "
                       "--backup-url to read it from a continuous backup",
                       revision);
    err = open_backup_once(command, msg);
    if (err == 0)
        err = undo_backup_open(&command->location, command->cluster.prefix,
                               revision, out, msg);
    if (err < 0)
        return err_wrap(msg, err, "revision %" PRId64 " has been compacted",
                        revision);
    if (out == &command->run.target)
        command->printer.from_backup = true;
    return 0;
}

/* Before any write, because the backup may be another cluster's. */
static int check_backup_history(struct undo_command *command,
                                struct errmsg *msg)
{
    struct undo_run check = {.cluster = &command->cluster,
                             .target = command->run.target,
                             .target_revision = command->run.target_revision};
    struct undo_result result;
    int err = undo_history_open(&command->cluster, command->start_revision,
                                &check.current, msg);

    if (err < 0)
        return err;
    err = undo_execute(&check, &result, msg);
    check.current->close(check.current);
    undo_backup_rewind(check.target);
    if (err == ERR_CORRUPT)
        return err_wrap(msg, err, "check --backup-url and --history");
    return err;
}

static int open_sources(struct undo_command *command, struct errmsg *msg)
{
    struct undo_run *run = &command->run;
    int err = open_revision(command, run->target_revision, &run->target, msg);

    if (err == 0 && run->until_revision != 0 &&
        run->until_revision != command->start_revision)
        err = open_revision(command, run->until_revision, &run->until, msg);
    if (err == 0 && command->printer.from_backup)
        err = check_backup_history(command, msg);
    if (err == 0)
        err = undo_history_open(&command->cluster, command->start_revision,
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

    command->printer.start_revision = command->start_revision;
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
                    .json = strcmp(options->write_out, "json") == 0}};
    struct errmsg msg = {""};
    int err = choose_revisions(&command, &msg);
    int code;

    if (err == 0)
        err = open_sources(&command, &msg);
    code = err < 0 ? tool_fail(&msg) : execute_and_print(&command);
    close_source(command.run.target);
    close_source(command.run.until);
    close_source(command.run.current);
    location_close(&command.location);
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
