/* Builds a host's new data as cmd/replacement.h describes, with the host's identity. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/config.h"
#include "cmd/backup.h"
#include "cmd/restore.h"

#include <stdlib.h>

static bool is_backup_url(const char *source)
{
    return strstr(source, "://") != NULL;
}

int restore_check_flags(const struct host_restore_options *options,
                        const char *source, struct errmsg *msg)
{
    const struct backup_options *backup = &options->source.backup;
    const struct target_options *target = &options->source.target;
    uint64_t bump;

    if (source != NULL && source[0] == '\0')
        return err_set(
            msg, ERR_INVALID,
            "--from is empty; pass a snapshot file or a backup's URL");
    if ((source == NULL || !is_backup_url(source)) &&
        (target->time != NULL || target->revision > 0 || target->index > 0 ||
         backup->history != NULL ||
         (backup->identity_files.count > 0 &&
          (source == NULL || !location_is_given(backup)))))
        return err_set(msg, ERR_INVALID,
                       "--to-time, --to-revision, --to-index, --history and "
                       "--backup-identity-file need a continuous backup as the "
                       "source: --from file:///dir or s3://bucket/prefix");
    return flags_read_bump(&options->source.bump, &bump, msg);
}

/* ---- the edits ---- */

static int secure_restored(void *arg, struct store *store,
                           struct restore_edits *edits, struct errmsg *msg)
{
    struct host_restore *r = arg;
    const struct buf *known = &edits->later->records;

    restore_warn_of_access(store, edits->later);
    return restore_secure_store(store, r->new->host.identity,
                                bytes_of(known->data, known->len),
                                &r->had_authentication, msg);
}

static int read_host_quota(struct host_restore *r, struct errmsg *msg)
{
    struct env_list settings = {0};
    struct config config;
    int err;

    env_list_set(&settings, "quota-backend-bytes",
                 r->quota != NULL ? r->quota : "");
    err = server_flags_load(&settings, &config, msg);
    r->next.quota_bytes = config.quota_backend_bytes;
    config_close(&config);
    env_list_close(&settings);
    return err;
}

static void read_host_access(struct host_restore *r)
{
    if (site_enter(r->site, NULL) == 0)
        restore_read_old_access(r, &r->next.later);
    site_leave();
    buf_printf(&r->next.later.checked,
               "this host, which lacks those that were made while it was "
               "down");
}

static int run_restore_request(struct host_restore *r,
                               const struct restore_request *request,
                               struct errmsg *msg)
{
    struct backup_target target;
    int err = location_read_target(&r->options.source.target, &target, msg);

    r->next.backup = &r->options.source.backup;
    r->next.is_bump_given = request->is_bump_given;
    r->next.later.is_dry_run = r->options.dry_run;
    if (err == 0)
        err = read_host_quota(r, msg);
    if (err == 0 && r->next.replaces_cluster)
        read_host_access(r);
    if (err == 0)
        err = replacement_build(&r->next, *request,
                                is_backup_url(request->from) ? &target : NULL,
                                msg);
    restore_later_close(&r->next.later);
    return err;
}

int restore_build(struct host_restore *r, const char *source,
                  struct errmsg *msg)
{
    const struct managed_host *host = &r->new->host;
    const struct restore_hook hook = {
        .edit = secure_restored, .arg = r, .history = r->next.old_history};
    struct data_path data;
    struct data_path wal;
    char *url = managed_url(host->address, host->port + MANAGED_PEER_PORT);
    char *members = mem_printf("%s=%s", host->name, url);
    struct restore_request request = {
        .from = source,
        .host_data_dir = r->site->data_dir,
        .host_wal_dir = r->wal_dir,
        .name = host->name,
        .initial_cluster = members,
        .initial_cluster_token = host->identity,
        .initial_advertise_peer_urls = url,
        .is_bump_given = r->options.source.bump.revision != NULL,
        .skip_hash_check = r->options.source.skip_hash_check,
        .progress = true,
        .hook = &hook,
    };
    int err =
        flags_read_bump(&r->options.source.bump, &request.bump_revision, msg);

    log_set_level(LOG_ERROR);
    (void)fprintf(stderr, "Reading and verifying %s.\n", source);
    if (err == 0)
        err = restore_prepare_dirs(r, msg);
    if (err == 0)
        err = restore_open_new(r, msg);
    data = restore_new_path(r->build_fds[0]);
    wal = restore_new_path(r->build_fds[1]);
    request.data_dir = data.text;
    request.wal_dir = r->wal_dir != NULL ? wal.text : NULL;
    if (err == 0)
        err = run_restore_request(r, &request, msg);
    if (err < 0)
        restore_discard_new(r);
    free(members);
    free(url);
    return err;
}
