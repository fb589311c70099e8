/* Reads the flags of "chorad snapshot restore". cmd/snapshot reads the snapshot. */
#include "internal.h"

struct snapshot_restore_options {
    struct new_member_options member;
    bool skip_hash_check;
    uint64_t bump_revision;
    bool mark_compacted;
    bool progress;
    struct backup_options backup;
};

static int restore_from_snapshot(const struct invocation *call)
{
    const struct snapshot_restore_options *options = call->options;
    struct restore_job job =
        restore_job_of(&options->member, &options->backup, call->member);

    if ((options->bump_revision > 0) != options->mark_compacted)
        return tool_misuse(
            "--bump-revision and --mark-compacted must be used together");
    if (options->backup.identity_files.count > 0 &&
        !restore_replaces_cluster(&job))
        return tool_misuse(
            "--backup-identity-file has no use here: only the restore for a "
            "member with --auto-rejoin reads that member's backup");
    job.request.from = call->args[0];
    job.request.bump_revision = options->bump_revision;
    job.request.is_bump_given = options->bump_revision > 0;
    job.request.skip_hash_check = options->skip_hash_check;
    job.request.progress = options->progress;
    return restore_run_job(&job);
}

static int snapshot_restore_run(const struct invocation *call)
{
    struct snapshot_restore_options *options = call->options;

    return restore_run_command(restore_from_snapshot, call, &options->member);
}

static const struct flag snapshot_restore_flags[] = {
    NEW_MEMBER_FLAGS(snapshot_restore_options, member),
    {"skip-hash-check", FLAG_IN(snapshot_restore_options, skip_hash_check),
     NULL, NULL,
     "Accept a file whose trailing checksum is missing or wrong, such as a\n"
     "copy of etcd's database file, or chorad's data directory or data.mdb."},
    {"bump-revision", FLAG_IN(snapshot_restore_options, bump_revision), "N",
     NULL,
     "Increase the revision by N, so that clients never see it decrease.\n"
     "Requires --mark-compacted."},
    {"mark-compacted", FLAG_IN(snapshot_restore_options, mark_compacted), NULL,
     NULL,
     "Mark all earlier revisions as compacted, which cancels old watches.\n"
     "Requires --bump-revision."},
    ETCDUTL_MAP_SIZE_FLAG,
    ETCDUTL_FORMAT_FLAG,
    ETCDUTL_TIMEOUT_FLAG,
    PROGRESS_FLAG(snapshot_restore_options, progress),
    BACKUP_IDENTITY_FLAG(snapshot_restore_options, backup),
    FLAGS_END,
};

static const char snapshot_restore_help[] =
    "Run it once for each member of the new cluster, with the same file\n"
    "and the same --initial-cluster. The data directory must be new or\n"
    "empty. If the member has a --wal-dir, move its contents away and pass\n"
    "it too. If the command is interrupted, run it again.\n"
    "With --skip-hash-check, the source can be a stopped member's data\n"
    "directory or its data.mdb, even if the WAL is lost. It is not "
    "changed.\n" RESTORE_MEMBER_HELP;

const struct command snapshot_restore_command = {
    .name = "snapshot restore",
    .args = "<file or data directory>",
    .min_args = 1,
    .max_args = 1,
    .brief = "create the data directory of a new member from a snapshot file",
    .help = snapshot_restore_help,
    .flags = snapshot_restore_flags,
    .options_size = sizeof(struct snapshot_restore_options),
    .skips_member_defaults = true,
    .run = snapshot_restore_run,
};
