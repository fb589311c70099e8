/* Implements "chorad undo": checks the flags, opens the target, until and start
 * revisions (see undo.h) and runs the undo. */
#include "cmd/undo.h"

#include "choose.h"
#include "cmd/connection.h"
#include "cmd/typed_prefix.h"
#include "later.h"
#include "print.h"

#include <inttypes.h>
#include <string.h>

struct undo_command {
    struct undo_cluster cluster;
    struct undo_choice choice;
    struct undo_later later;
    struct undo_run run;
    struct undo_printer printer;
};

static const char *find_undo_misuse(const struct undo_options *options)
{
    if (options->prefix == NULL)
        return "--prefix is required; use --prefix '' for all keys";
    if ((options->target.revision != 0) == (options->target.time != NULL))
        return "specify either --to-revision, with a revision of at least 1, "
               "or --to-time";
    if (options->target.time != NULL && !location_is_given(&options->backup))
        return "--to-time needs the times in a continuous backup. Pass "
               "--backup-url, or find the revision with \"chorad history\" "
               "and pass --to-revision";
    if (options->overwrite && options->until_revision != 0)
        return "--overwrite and --until-revision cannot be combined";
    if (options->only_deletes && options->until_revision == 0)
        return "--only-deletes needs --until-revision. Without either flag, "
               "undo restores all missing keys";
    if (options->until_revision != 0 &&
        options->until_revision <= options->target.revision)
        return "--until-revision must be greater than --to-revision";
    return NULL;
}

static int open_from_backup(struct undo_command *command, int64_t revision,
                            struct undo_source **out, struct errmsg *msg)
{
    int err = undo_choose_history(&command->choice, msg);

    if (err < 0)
        return err;
    if (out == &command->run.target)
        command->printer.from_backup = true;
    return undo_backup_open(&command->choice.location, command->cluster.prefix,
                            revision, out, msg);
}

static int open_revision(struct undo_command *command, int64_t revision,
                         struct undo_source **out, struct errmsg *msg)
{
    int err;

    if (command->choice.is_foreign)
        return open_from_backup(command, revision, out, msg);
    err = undo_history_open(&command->cluster, revision, out, msg);
    if (err != ERR_COMPACTED)
        return err;
    if (!location_is_given(&command->choice.options->backup))
        return err_set(msg, err,
                       "revision %" PRId64 " has been compacted; pass "
                       "--backup-url to read it from a continuous backup",
                       revision);
    err = open_from_backup(command, revision, out, msg);
    if (err < 0)
        return err_wrap(msg, err, "revision %" PRId64 " has been compacted",
                        revision);
    return 0;
}

/* Checks the backup's keys against the cluster in a dry run. This precedes any
 * write, because the backup may be another cluster's. */
static int check_backup_history(struct undo_command *command,
                                struct errmsg *msg)
{
    struct undo_run check = {.cluster = &command->cluster,
                             .target = command->run.target,
                             .target_revision = command->run.target_revision};
    struct undo_result result;
    int err = undo_history_open(
        &command->cluster, command->choice.start_revision, &check.current, msg);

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
    int err;

    run->target_revision = command->choice.target_revision;
    run->is_unrelated = command->choice.is_unrelated;
    run->until_revision = command->choice.until_revision;
    err = open_revision(command, run->target_revision, &run->target, msg);
    if (err == 0 && run->until_revision != 0 &&
        run->until_revision != command->choice.start_revision)
        err = open_revision(command, run->until_revision, &run->until, msg);
    if (err == 0 && command->printer.from_backup && !run->is_unrelated)
        err = check_backup_history(command, msg);
    if (err == 0)
        err =
            undo_history_open(&command->cluster, command->choice.start_revision,
                              &run->current, msg);
    return err;
}

static void close_source(struct undo_source *source)
{
    if (source != NULL)
        source->close(source);
}

/* The usual remedy for a lack of space is a compaction, which would remove the old values. */
static const char *undo_retry_advice(int err)
{
    if (err == ERR_SPACE_LIMIT)
        return "Do not compact yet, because that discards the old values. "
               "Raise the limit with \"chorad space limit\", and run the "
               "command again.";
    if (err == ERR_NO_SPACE)
        return "Do not compact yet, because that discards the old values. "
               "Raise the quota, disarm the alarm, and run the command again.";
    return "It is safe to run the command again.";
}

/* The member's refusal ends with that remedy, after a semicolon. */
static void drop_member_advice(struct errmsg *msg)
{
    char *advice = strrchr(msg->text, ';');

    if (advice != NULL)
        *advice = '\0';
}

static bool has_found_keys(const struct undo_result *result)
{
    for (int i = 0; i < UNDO_ACTION_COUNT; i++)
        if (result->counts[i] > 0)
            return true;
    return false;
}

static int execute_and_print(struct undo_command *command)
{
    struct undo_result result;
    struct errmsg msg = {""};
    int err;

    command->printer.start_revision = command->choice.start_revision;
    if (command->choice.is_foreign)
        command->printer.foreign_history = command->choice.location.history->id;
    undo_print_begin(&command->printer);
    err = undo_execute(&command->run, &result, &msg);
    if (err == ERR_SPACE_LIMIT)
        drop_member_advice(&msg);
    undo_print_end(&command->printer, &result, err < 0 ? &msg : NULL);
    if (fflush(stdout) != 0 && err == 0)
        err = err_set(&msg, ERR_IO, "cannot write to standard output");
    if (err < 0) {
        (void)tool_fail(&msg);
        if (command->run.apply)
            (void)fprintf(stderr, "The undo may be incomplete. %s\n",
                          undo_retry_advice(err));
        return EXIT_FAILED;
    }
    if (!has_found_keys(&result))
        prefix_explain_no_match(command->cluster.prefix);
    for (int i = UNDO_CHANGED_SINCE; i < UNDO_ACTION_COUNT; i++)
        if (result.counts[i] > 0)
            return EXIT_DAMAGED;
    return EXIT_OK;
}

static int undo_connected(const struct undo_options *options,
                          struct undo_cluster cluster)
{
    struct undo_command command = {
        .cluster = cluster,
        .choice = {.options = options, .cluster = &command.cluster},
        .later = {.choice = &command.choice},
        .run = {.cluster = &command.cluster,
                .later = options->until_revision != 0 ? &command.later : NULL,
                .only_deletes = options->only_deletes,
                .apply = options->yes,
                .report = undo_print_key,
                .arg = &command.printer},
        .printer = {.run = &command.run,
                    .json = strcmp(options->write_out, "json") == 0}};
    struct errmsg msg = {""};
    int err = undo_choose_revisions(&command.choice, &msg);
    int code;

    if (err == 0)
        err = open_sources(&command, &msg);
    code = err < 0 ? tool_fail(&msg) : execute_and_print(&command);
    close_source(command.run.target);
    close_source(command.run.until);
    close_source(command.run.current);
    close_source(command.later.backup_deletes);
    location_close(&command.choice.location);
    return code;
}

static int undo_command_run(const struct invocation *call)
{
    const struct undo_options *options = call->options;
    const char *misuse = find_undo_misuse(options);
    struct tool_connection connection;
    struct client *client = NULL;
    struct errmsg msg = {""};
    int code;

    if (misuse != NULL)
        return tool_misuse(misuse);
    if (!print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    code = tool_connection_find(&connection, &options->connection);
    if (code == EXIT_OK && client_open(&connection.config, &client, &msg) < 0)
        code = tool_fail(&msg);
    if (code == EXIT_OK)
        code = undo_connected(
            options,
            (struct undo_cluster){.client = client,
                                  .timeout_ns = connection.timeout_ns,
                                  .prefix = bytes_of_string(options->prefix)});
    client_close(client);
    tool_connection_advise(&connection, code);
    tool_connection_close(&connection);
    return code;
}

static const struct flag undo_flags[] = {
    PROGRESS_FLAG(undo_options, progress),
    {"prefix", FLAG_IN(undo_options, prefix), "PREFIX", NULL,
     "Prefix of the keys. An empty prefix selects all keys."},
    TARGET_FLAGS(undo_options, target),
    {"until-revision", FLAG_IN(undo_options, until_revision), "N", NULL,
     "The last revision of the mistake. Reverts all puts and deletes up to\n"
     "this revision, and skips every key that has changed after it, even if\n"
     "the key is missing again."},
    {"only-deletes", FLAG_IN(undo_options, only_deletes), NULL, NULL,
     "With --until-revision: restore the keys that the mistake deleted, and\n"
     "keep its puts."},
    {"overwrite", FLAG_IN(undo_options, overwrite), NULL, NULL,
     "Revert all puts and deletes up to the current revision. This deletes\n"
     "the keys that were created since."},
    {"yes", FLAG_IN(undo_options, yes), NULL, NULL,
     "Apply the changes. Without this flag, the command is a preview."},
    BACKUP_LOCATION_FLAGS(undo_options, backup),
    BACKUP_IDENTITY_FLAG(undo_options, backup),
    BACKUP_HISTORY_FLAG(undo_options, backup),
    REPORT_FORMAT_FLAG(undo_options, write_out),
    OWN_MEMBER_FLAG(undo_options, connection),
    CONNECTION_FLAGS(undo_options, connection),
    FLAGS_END,
};

static const char undo_help[] =
    "By default, it restores deleted keys and changes no existing key. To\n"
    "revert puts as well, add --until-revision or --overwrite. Without --yes,\n"
    "it only lists the changes. If it is interrupted, run it again.\n"
    "With --until-revision, it writes no key that has changed after that\n"
    "revision, and no missing key for which it cannot check this.\n"
    "A compacted revision and --to-time need a continuous backup: the\n"
    "member's, or --backup-url. \"chorad history\" finds the revision.\n"
    "Exit status: 0 success, 1 failure, 3 some keys were skipped.";

const struct command undo_command = {
    .name = "undo",
    .args = "",
    .brief = "return the keys under a prefix of a running cluster to an "
             "earlier state",
    .help = undo_help,
    .flags = undo_flags,
    .options_size = sizeof(struct undo_options),
    .run = undo_command_run,
};
