/* Reads the flags of "chorad backup restore". cmd/backup reads the backup. */
#include "internal.h"

#include "source_flags.h"

struct backup_restore_options {
    struct new_member_options member;
    bool progress;
    struct restore_source_options source;
    const char *write_out;
};

static int restore_from_backup(const struct invocation *call)
{
    const struct backup_restore_options *options = call->options;
    const struct restore_source_options *source = &options->source;
    struct restore_job job =
        restore_job_of(&options->member, &source->backup, call->member);
    struct backup_target target;
    struct errmsg msg = {""};
    int code;

    if (!print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    if (flags_read_bump(&source->bump, &job.request.bump_revision, &msg) < 0 ||
        location_read_target(&source->target, &target, &msg) < 0)
        return tool_misuse(msg.text);
    job.target = &target;
    job.request.from = source->backup.url;
    job.request.is_bump_given = source->bump.revision != NULL;
    job.request.skip_hash_check = source->skip_hash_check;
    job.request.progress = options->progress;
    if (strcmp(options->write_out, "json") == 0) {
        job.request.report = json_object_new_object();
        job.out = stderr;
    }
    code = restore_run_job(&job);
    if (code == EXIT_OK && job.request.report != NULL)
        backup_json_print(job.request.report);
    else
        json_object_put(job.request.report);
    return code;
}

static int backup_restore_run(const struct invocation *call)
{
    struct backup_restore_options *options = call->options;

    return restore_run_command(restore_from_backup, call, &options->member);
}

static const struct flag backup_restore_flags[] = {
    NEW_MEMBER_FLAGS(backup_restore_options, member),
    ETCDUTL_MAP_SIZE_FLAG,
    PROGRESS_FLAG(backup_restore_options, progress),
    RESTORE_POINT_FLAGS(backup_restore_options, source),
    BACKUP_LOCATION_FLAGS(backup_restore_options, source.backup),
    BACKUP_IDENTITY_FLAG(backup_restore_options, source.backup),
    BACKUP_HISTORY_FLAG(backup_restore_options, source.backup),
    REPORT_FORMAT_FLAG(backup_restore_options, write_out),
    FLAGS_END,
};

static const char backup_restore_help[] =
    "Restores keys, leases, users and roles, by default in their latest\n"
    "state. Run it once for each member of the new cluster. The first run\n"
    "prints the flags that give the other members the same state; members\n"
    "with different states refuse each other. The data directory must be\n"
    "new or empty. If the member has a --wal-dir, move its contents away and\n"
    "pass it too. If the command is interrupted, run it "
    "again.\n" RESTORE_MEMBER_HELP;

const struct command backup_restore_command = {
    .name = "backup restore",
    .args = "",
    .brief =
        "create the data directory of a new member from a continuous backup",
    .help = backup_restore_help,
    .flags = backup_restore_flags,
    .options_size = sizeof(struct backup_restore_options),
    .skips_member_defaults = true,
    .run = backup_restore_run,
};
