/* Runs the restore of one member, with the values that its flags leave out taken from the
 * member's settings. */
#include "internal.h"

#include "chorad/base/defaults.h"
#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "cmd/image.h"
#include "cmd/snapshot.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

const struct flag new_member_flags[] = {
    DATA_DIR_FLAGS(new_member_options, dirs),
    {"name", FLAG_IN(new_member_options, name), "NAME", "default",
     "Name of this member."},
    {"initial-cluster", FLAG_IN(new_member_options, initial_cluster),
     "NAME=URL,...", DEFAULT_INITIAL_CLUSTER,
     "All members of the new cluster, with their peer URLs."},
    {"initial-cluster-token",
     FLAG_IN(new_member_options, initial_cluster_token), "TOKEN",
     "etcd-cluster",
     "Token from which the new cluster's IDs are derived. Use the same one\n"
     "for all members."},
    {"initial-advertise-peer-urls", FLAG_IN(new_member_options, peer_urls),
     "URL,...", DEFAULT_PEER_URL, "Peer URLs of this member."},
    {"drop-unlisted-members",
     FLAG_IN(new_member_options, drop_unlisted_members), NULL, NULL,
     "In a restore that replaces the cluster, accept that the member's old\n"
     "data lists members that its settings do not. They must be stopped."},
    FLAGS_END,
};

const struct flag etcdutl_map_size_flag[] = {
    {"initial-memory-map-size", FLAG_IGNORED, "N", NULL,
     "[no effect] Accepted for compatibility with etcdutl."},
    FLAGS_END,
};

/* ---- the member ---- */

/* Returns the member that the restore acts for. It is NULL on a managed host, and if the flags
 * describe another member or a complete one. */
static const struct member_settings *find_restored_member(
    const struct member_settings *member,
    const struct new_member_options *options)
{
    const char *name = flag_is_given(options->name) ? options->name.text : NULL;

    if (name != NULL && options->dirs.data_dir != NULL &&
        flag_is_given(options->initial_cluster) &&
        flag_is_given(options->peer_urls))
        return NULL;
    member = member_settings_of(member, name, options->dirs.data_dir);
    return member != NULL && member->config.cluster_dir[0] == '\0' ? member
                                                                   : NULL;
}

bool restore_replaces_cluster(const struct restore_job *job)
{
    return job->member != NULL && job->member->config.auto_rejoin &&
           !flag_is_given(job->options->initial_cluster);
}

static int check_member_settings(const struct restore_job *job,
                                 struct errmsg *msg)
{
    const struct config_discovery *discovery = &job->member->config.discovery;
    int err = member_settings_check(job->member, msg);

    if (err < 0 || flag_is_given(job->options->initial_cluster) ||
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
    if (setting[0] == '\0')
        return;
    *value = setting;
    if (what != NULL)
        buf_printf(taken, "%s%s %s", taken->len > 0 ? ", " : "", what, setting);
}

/* --backup-url selects the source. The restored cluster still backs up to its own location. */
static void take_member_backup(struct restore_job *job, struct buf *taken)
{
    struct backup_options *backup = &job->backup;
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
    const struct new_member_options *options = job->options;
    struct restore_request *request = &job->request;
    struct buf taken = {0};

    if (!flag_is_given(options->name))
        take_setting(&request->name, config->name, NULL, &taken);
    if (request->data_dir == NULL)
        take_setting(&request->data_dir, config->data_dir, "the data directory",
                     &taken);
    if (request->wal_dir == NULL)
        take_setting(&request->wal_dir, config->wal_dir, "the WAL directory",
                     &taken);
    if (!flag_is_given(options->peer_urls))
        take_setting(&request->initial_advertise_peer_urls, peer_urls,
                     "the peer URL", &taken);
    if (!flag_is_given(options->initial_cluster))
        take_setting(&request->initial_cluster, config->initial_cluster,
                     "the members", &taken);
    if (!flag_is_given(options->initial_cluster_token))
        take_setting(&request->initial_cluster_token,
                     config->initial_cluster_token, NULL, &taken);
    if (job->target != NULL || restore_replaces_cluster(job))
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
               ? backup_restore(&job->request, &job->backup, *job->target, msg)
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
    int err = restore_replaces_cluster(job) ? restore_whole_cluster(job, msg)
                                            : restore_one_of_several(job, msg);

    if (err == 0 && !flag_is_given(job->options->initial_cluster) &&
        job->member->config.n_members > 1) {
        (void)fflush(stdout);
        print_single_member_hint(job);
    }
    if (err == 0)
        image_return_data_or_warn(request->data_dir, request->wal_dir,
                                  existing);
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

int restore_run_command(int (*run)(const struct invocation *call),
                        const struct invocation *call,
                        struct new_member_options *options)
{
    char *data_dir;
    int code;

    if (!config_in_image(environ) ||
        find_restored_member(call->member, options) != NULL)
        return run(call);
    data_dir = restore_data_dir(&(struct restore_request){
        .name = options->name.text, .data_dir = options->dirs.data_dir});
    options->dirs.data_dir = data_dir;
    code = image_run_command(run, call, &options->dirs);
    free(data_dir);
    return code;
}

struct restore_job restore_job_of(const struct new_member_options *options,
                                  const struct backup_options *backup,
                                  const struct member_settings *member)
{
    return (struct restore_job){
        .options = options,
        .backup = *backup,
        .request = {.name = options->name.text,
                    .initial_cluster = options->initial_cluster.text,
                    .initial_cluster_token =
                        options->initial_cluster_token.text,
                    .initial_advertise_peer_urls = options->peer_urls.text,
                    .data_dir = options->dirs.data_dir,
                    .wal_dir = options->dirs.wal_dir},
        .member = find_restored_member(member, options),
        .out = stdout};
}

int restore_run_job(struct restore_job *job)
{
    struct errmsg msg = {""};
    int err;

    if (job->options->drop_unlisted_members && !restore_replaces_cluster(job))
        return tool_misuse(
            "--drop-unlisted-members has no use here: only the restore for a "
            "member with --auto-rejoin replaces the cluster");
    err = job->member != NULL ? restore_with_settings(job, &msg)
                              : restore_one(job, &msg);
    return err < 0 ? tool_fail(&msg) : EXIT_OK;
}
