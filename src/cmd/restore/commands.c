/* Reads the flags of the two restore commands, and completes them from a member's settings. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "cmd/restore_commands.h"
#include "cmd/snapshot.h"
#include "server/image.h"

#include <fnmatch.h>
#include <stdlib.h>

/* ---- the member ---- */

/* A flag of F_MEMBER that was not given points to its default. */
static bool is_from_flag(const char *value)
{
    for (size_t i = 0; i < tool_flag_count; i++)
        if (value == tool_flags[i].fallback)
            return false;
    return value != NULL;
}

const struct member_settings *restore_find_member(const struct options *options)
{
    struct options given = *options;
    const struct member_settings *member;

    if (!is_from_flag(given.name))
        given.name = NULL;
    if (given.name != NULL && given.data_dir != NULL &&
        is_from_flag(given.initial_cluster) &&
        is_from_flag(given.initial_advertise_peer_urls))
        return NULL;
    member = member_settings_of(&given);
    return member != NULL && member->config.cluster_dir[0] == '\0' ? member
                                                                   : NULL;
}

static bool replaces_cluster(const struct restore_job *job)
{
    return job->member != NULL && job->member->config.auto_rejoin &&
           !is_from_flag(job->options.initial_cluster);
}

static int check_member_settings(const struct restore_job *job,
                                 struct errmsg *msg)
{
    const struct config_discovery *discovery = &job->member->config.discovery;
    int err = member_settings_check(job->member, msg);

    if (err < 0 || is_from_flag(job->options.initial_cluster) ||
        (discovery->srv[0] == '\0' && discovery->endpoints.n == 0))
        return err;
    return err_set(
        msg, ERR_INVALID,
        "the settings from %s use discovery, so they do not list the "
        "members; pass the same --initial-cluster to the restore of each "
        "member",
        job->member->origin);
}

static void take_setting(const char **value, const char *setting,
                         const char *what, struct buf *taken)
{
    if (is_from_flag(*value) || setting[0] == '\0')
        return;
    *value = setting;
    if (what != NULL)
        buf_printf(taken, "%s%s %s", taken->len > 0 ? ", " : "", what, setting);
}

/* --backup-url selects the source. The restored cluster still backs up to its own location. */
static void take_member_backup(struct restore_job *job, struct buf *taken)
{
    struct backup_options *backup = &job->options.backup;
    bool has_source = job->target == NULL || location_is_given(backup);

    if (backup->url != NULL &&
        strcmp(backup->url, job->member->config.backup.url) != 0)
        backup->url = NULL;
    if (member_settings_fill_backup(job->member, backup))
        buf_printf(taken, "%sthe backup location", taken->len > 0 ? ", " : "");
    if (!has_source)
        job->request.from = backup->url;
}

static int take_member_flags(struct restore_job *job, const char *peer_urls,
                             struct errmsg *msg)
{
    const struct config *config = &job->member->config;
    struct restore_request *request = &job->request;
    struct buf taken = {0};

    take_setting(&request->name, config->name, NULL, &taken);
    take_setting(&request->data_dir, config->data_dir, "the data directory",
                 &taken);
    take_setting(&request->wal_dir, config->wal_dir, "the WAL directory",
                 &taken);
    take_setting(&request->initial_advertise_peer_urls, peer_urls,
                 "the peer URL", &taken);
    take_setting(&request->initial_cluster, config->initial_cluster,
                 "the members", &taken);
    take_setting(&request->initial_cluster_token, config->initial_cluster_token,
                 NULL, &taken);
    if (job->target != NULL || replaces_cluster(job))
        take_member_backup(job, &taken);
    buf_printf(&taken, "%s", taken.len > 0 ? "" : "its name");
    member_settings_announce(job->member, "%.*s", (int)taken.len,
                             (const char *)taken.data);
    buf_close(&taken);
    return replaced_find_wal_dir(request->data_dir, request->wal_dir,
                                 &request->wal_dir, msg);
}

/* ---- one restore for each member ---- */

static int restore_one(const struct restore_job *job, struct errmsg *msg)
{
    return job->target != NULL
               ? backup_restore(&job->request, &job->options.backup,
                                *job->target, msg)
               : snapshot_restore(&job->request, msg);
}

/* Scripts split the advice at blanks, so a list of members must not get needless quotes. */
static char *quote_flag_value(const char *text)
{
    return fnmatch("+([][:alnum:]=,/.:_[-])", text, FNM_EXTMATCH) == 0
               ? mem_strdup(text)
               : quote_shell_text(bytes_of_string(text));
}

/* The advice repeats the members and the token, because the settings of another member may
 * differ in them. */
static int restore_one_of_several(struct restore_job *job, struct errmsg *msg)
{
    struct restore_request *request = &job->request;
    char *members = quote_flag_value(request->initial_cluster);
    char *token = quote_flag_value(request->initial_cluster_token);
    char *flags = mem_printf("--initial-cluster %s --initial-cluster-token %s",
                             members, token);
    int err;

    request->shared_flags = flags;
    err = restore_one(job, msg);
    request->shared_flags = NULL;
    if (err == 0 && job->target == NULL && strchr(members, ',') != NULL)
        (void)printf("Restore the other members with: %s\n", flags);
    free(flags);
    free(token);
    free(members);
    return err;
}

/* ---- the commands ---- */

/* etcdutl restores a single member if it has no flags, and operators then add the others. */
static void print_single_member_hint(const struct restore_job *job)
{
    const struct config *config = &job->member->config;
    char *prefix = mem_printf("%s=", config->name);
    char *alone = urls_join(&config->initial_advertise_peer_urls, prefix);
    char *word = quote_flag_value(alone);

    (void)fprintf(
        stderr,
        "Note: the restored cluster has %zu members, so %s cannot serve alone. "
        "To start with one member and add the others, restore into an empty "
        "data directory with: --initial-cluster %s\n",
        config->n_members, config->name, word);
    free(word);
    free(alone);
    free(prefix);
}

static int restore_as_member(struct restore_job *job, struct errmsg *msg)
{
    const struct restore_request *request = &job->request;
    char *existing = file_nearest_existing(request->data_dir);
    struct errmsg why = {""};
    int err = replaces_cluster(job) ? restore_whole_cluster(job, msg)
                                    : restore_one_of_several(job, msg);

    if (err == 0 && !is_from_flag(job->options.initial_cluster) &&
        job->member->config.n_members > 1) {
        (void)fflush(stdout);
        print_single_member_hint(job);
    }
    if (err == 0 && image_return_data(request->data_dir, request->wal_dir,
                                      existing, &why) < 0)
        (void)fprintf(stderr, "Warning: some files still belong to root: %s\n",
                      why.text);
    free(existing);
    return err;
}

static int restore_with_settings(struct restore_job *job, struct errmsg *msg)
{
    const struct restore_request *request = &job->request;
    char *peer_urls;
    int err = check_member_settings(job, msg);

    if (err < 0)
        return err;
    peer_urls =
        config_flag_text(&job->member->config, "initial-advertise-peer-urls");
    err = take_member_flags(job, peer_urls, msg);
    if (err == 0 && request->from == NULL)
        err = err_set(msg, ERR_INVALID,
                      "the settings from %s have no backup location; set "
                      "ETCD_BACKUP_URL there, or pass --backup-url",
                      job->member->origin);
    if (err == 0)
        err = restore_as_member(job, msg);
    free(peer_urls);
    return err;
}

static struct restore_job restore_job_of(const struct options *options,
                                         const char *from)
{
    return (struct restore_job){.options = *options,
                                .request = restore_request_of(options, from),
                                .member = restore_find_member(options),
                                .out = stdout};
}

static int run_restore_job(struct restore_job *job)
{
    struct errmsg msg = {""};
    int err;

    if (job->options.drop_unlisted_members && !replaces_cluster(job))
        return tool_misuse(
            "--drop-unlisted-members has no use here: only the restore for a "
            "member with --auto-rejoin replaces the cluster");
    err = job->member != NULL ? restore_with_settings(job, &msg)
                              : restore_one(job, &msg);
    return err < 0 ? tool_fail(&msg) : EXIT_OK;
}

int snapshot_restore_run(const struct options *options)
{
    struct restore_job job = restore_job_of(options, options->args[0]);

    if ((options->bump_revision > 0) != options->mark_compacted)
        return tool_misuse(
            "--bump-revision and --mark-compacted must be used together");
    if (options->backup.identity_files.count > 0 && !replaces_cluster(&job))
        return tool_misuse(
            "--backup-identity-file has no use here: only the restore for a "
            "member with --auto-rejoin reads that member's backup");
    return run_restore_job(&job);
}

int backup_restore_run(const struct options *options)
{
    struct restore_job job = restore_job_of(options, options->backup.url);
    struct backup_target target;
    struct errmsg msg = {""};
    int code;

    if (!print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    if (flags_read_bump(options, &job.request.bump_revision, &msg) < 0 ||
        location_read_target(options, &target, &msg) < 0)
        return tool_misuse(msg.text);
    job.target = &target;
    if (strcmp(options->write_out, "json") == 0) {
        job.request.report = json_object_new_object();
        job.out = stderr;
    }
    code = run_restore_job(&job);
    if (code == EXIT_OK && job.request.report != NULL)
        backup_json_print(job.request.report);
    else
        json_object_put(job.request.report);
    return code;
}
