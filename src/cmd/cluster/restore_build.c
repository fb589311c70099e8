/* Builds a host's new data with `snapshot restore` or `backup restore`, and chooses its
 * revision and the backup history that it replaces. Collects the revocations that it must keep. */
#include "restore.h"

#include "chorad/base/clock.h"
#include "chorad/base/defaults.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/config.h"
#include "chorad/quota_fit.h"
#include "cmd/backup.h"
#include "cmd/restore.h"
#include "cmd/snapshot.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#define RECENT_MS UINT64_C(300000)

struct host_build {
    struct host_restore *r;
    struct backup_options backup; /* with the keys in `keys` */
    struct backup_keys keys;
    struct restore_later later;
    bool is_unreachable; /* the host's backup location */
};

static bool is_backup_url(const char *source)
{
    return strstr(source, "://") != NULL;
}

int restore_check_flags(const struct options *options, const char *source,
                        struct errmsg *msg)
{
    const struct backup_options *backup = &options->backup;
    uint64_t bump;

    if (source != NULL && source[0] == '\0')
        return err_set(
            msg, ERR_INVALID,
            "--from is empty; pass a snapshot file or a backup's URL");
    if ((source == NULL || !is_backup_url(source)) &&
        (options->to_time != NULL || options->to_revision > 0 ||
         backup->to_index > 0 || backup->history != NULL ||
         (backup->identity_files.count > 0 &&
          (source == NULL || !location_is_given(backup)))))
        return err_set(msg, ERR_INVALID,
                       "--to-time, --to-revision, --to-index, --history and "
                       "--backup-identity-file need a continuous backup as the "
                       "source: --from file:///dir or s3://bucket/prefix");
    return flags_read_bump(options, &bump, msg);
}

/* ---- the backup location ---- */

static void warn_if_recent(const struct backup_history *history)
{
    if (history->head.time_ms + RECENT_MS > clock_wall_ns() / NS_PER_MS)
        (void)fprintf(stderr,
                      "Warning: the cluster that backs up there has written at "
                      "%s, and may still run. A drill needs another "
                      "--backup-url.\n",
                      backup_time_text(history->head.time_ms).text);
}

/* Returns a revision above all those in the host's backup location, or 0 if the
 * location is empty or cannot be listed. Records the location's default history
 * as replaced if the command is `cluster restore`, or if the source is that
 * location. */
static uint64_t read_own_location(struct host_restore *r,
                                  struct restore_edits *edits)
{
    struct backup_options own = r->options.backup;
    struct backup_location location;
    const struct backup_history *current;
    struct errmsg msg = {""};
    uint64_t raised = 0;
    int err;

    own.identity_files.count = 0;
    (void)fprintf(stderr, "Listing the backup location %s.\n", own.url);
    err = location_open(&location, &own, false, &msg);
    if (err < 0 && err != ERR_NOTFOUND)
        (void)fprintf(stderr, "Warning: %s\n", msg.text);
    if (err == 0) {
        raised = backup_raised_revision(&location.catalog);
        current = backup_catalog_find(&location.catalog, 0);
        if (current != NULL &&
            (r->replaces_cluster ||
             edits->backup_url ==
                 backup_url_sum(objstore_url(location.store)))) {
            r->replaced_history = edits->parent = current->id;
            edits->parent_index = current->head.index;
            if (!r->replaces_cluster)
                warn_if_recent(current);
        } else if (current != NULL) {
            (void)fprintf(
                stderr,
                "Warning: %s holds another backup. This cluster adds a second "
                "history, so a later restore from there needs --history. For a "
                "drill, use another --backup-url.\n",
                own.url);
        }
        current = backup_catalog_find(&location.catalog, r->old_history);
        if (current != NULL && r->replaces_cluster)
            r->old_revision = MAX(r->old_revision, current->head.revision);
    }
    location_close(&location);
    return raised;
}

/* backup_restore reads the location that is the source. */
static void read_own_revocations(struct host_build *b, const char *source,
                                 const char *dir)
{
    const struct backup_history *own;
    struct backup_location location;
    struct errmsg msg = {""};
    int err;

    if (!location_is_given(&b->backup) || strcmp(b->backup.url, source) == 0)
        return;
    err = location_open(&location, &b->backup, true, &msg);
    b->is_unreachable = err < 0 && err != ERR_NOTFOUND;
    if (err == 0) {
        own = backup_catalog_find(&location.catalog, b->r->old_history);
        location_read_later(
            &location,
            own != NULL ? own : backup_catalog_find(&location.catalog, 0), 0,
            dir, &b->later);
        location_note_unread(&location, &b->later);
    } else if (b->is_unreachable || b->r->replaces_cluster) {
        buf_printf(&b->later.unchecked,
                   "Warning: cannot check the backup for revocations: %s.\n",
                   msg.text);
    }
    location_close(&location);
}

/* ---- the edits ---- */

static int choose_revision_and_parent(const struct host_build *b,
                                      struct store *store,
                                      struct restore_edits *edits,
                                      struct errmsg *msg)
{
    struct host_restore *r = b->r;
    struct backup_history seen = {0};
    uint64_t raised = 0;
    int64_t newest;
    int err = restore_newest_revision(store, &newest, msg);

    if (err < 0)
        return err;
    r->source_revision = (uint64_t)newest;
    r->revision = r->old_revision;
    if (r->old_history != 0)
        edits->parent = r->old_history;
    if (location_is_given(&r->options.backup) && !b->is_unreachable)
        raised = read_own_location(r, edits);
    /* The only member of a cluster uploads entries until it is stopped, which
     * happens later. INT64_MAX marks those entries as replaced too. */
    if (r->replaces_cluster && edits->parent != 0)
        edits->parent_index = INT64_MAX;
    if (r->options.backup.bump_revision != NULL)
        return 0;
    seen.head.revision = MAX(r->old_revision, r->source_revision);
    r->revision = backup_raised_revision(
        &(struct backup_catalog){.histories = &seen, .history_count = 1});
    r->revision = edits->bump_to =
        MAX(r->revision, MAX(raised, edits->bump_to));
    return r->revision <= INT64_MAX
               ? 0
               : err_set(msg, ERR_INVALID,
                         "the revision would overflow; pass a small "
                         "--bump-revision");
}

/* The member applies the same rule at its first startup. */
static int check_restored_size(const struct host_restore *r,
                               const struct store *store, uint64_t etcd_bytes,
                               struct errmsg *msg)
{
    struct quota_fit fit = {.store_bytes = store_size(store).total,
                            .etcd_bytes = etcd_bytes,
                            .from_chorad = etcd_bytes == 0};
    struct env_list settings = {0};
    struct config config;
    int err;

    env_list_set(&settings, "quota-backend-bytes",
                 r->quota != NULL ? r->quota : "");
    err = server_flags_load(&settings, &config, msg);
    fit.quota_bytes = (uint64_t)(config.quota_backend_bytes == 0
                                     ? DEFAULT_QUOTA_BYTES
                                     : MAX(config.quota_backend_bytes, 0));
    config_close(&config);
    env_list_close(&settings);
    if (err < 0 || quota_fit_holds(&fit))
        return err;
    return err_set(msg, ERR_NO_SPACE,
                   "the restored data takes %" PRIu64
                   " bytes, which is too much for the "
                   "quota of %" PRIu64 "; %s=%" PRIu64 " or more%s",
                   fit.store_bytes, fit.quota_bytes,
                   r->replaces_cluster ? "set ETCD_QUOTA_BACKEND_BYTES"
                                       : "pass --quota-backend-bytes",
                   quota_fit_needed(fit.store_bytes),
                   r->replaces_cluster ? " in the settings of every host" : "");
}

static int edit_restored(void *arg, struct store *store,
                         struct restore_edits *edits, struct errmsg *msg)
{
    struct host_build *b = arg;
    struct host_restore *r = b->r;
    const struct buf *known = &b->later.records;
    int err = choose_revision_and_parent(b, store, edits, msg);

    /* The origin (see identity.h) is random, so that members refuse each other
     * even if they were restored to the same point. */
    edits->origin = random_u64() | UINT64_C(1) << 63;
    edits->clear_alarms = true;
    if (err == 0)
        err = check_restored_size(r, store, edits->etcd_bytes, msg);
    if (err < 0)
        return err;
    restore_warn_of_access(store, &b->later);
    return restore_secure_store(store, r->new->host.identity,
                                bytes_of(known->data, known->len),
                                &r->had_authentication, msg);
}

/* ---- the build ---- */

/* The keys are read once for both locations, because they can come from a pipe. */
static int open_host_build(struct host_build *b, struct errmsg *msg)
{
    const struct host_restore *r = b->r;
    int err =
        backup_keys_open(&b->keys, &r->options.backup.identity_files, msg);

    b->backup = r->options.backup;
    b->later.is_dry_run = r->options.cluster.dry_run;
    for (size_t i = 0; i < b->keys.count; i++)
        b->backup.identity_files.items[i] = b->keys.paths[i];
    if (r->replaces_cluster && site_enter(r->site, NULL) == 0)
        restore_read_old_access(r, &b->later);
    site_leave();
    if (r->replaces_cluster)
        buf_printf(&b->later.checked,
                   "this host, which lacks those that were made while it was "
                   "down");
    return err;
}

static int run_restore_request(struct host_build *b,
                               const struct restore_request *request,
                               struct errmsg *msg)
{
    struct backup_target target;
    int err = location_read_target(&b->r->options, &target, msg);

    if (err == 0)
        err = open_host_build(b, msg);
    if (err == 0) {
        read_own_revocations(b, request->from, request->data_dir);
        err = is_backup_url(request->from)
                  ? backup_restore(request, &b->backup, target, msg)
                  : snapshot_restore(request, msg);
    }
    backup_keys_close(&b->keys);
    restore_later_close(&b->later);
    return err;
}

int restore_build(struct host_restore *r, const char *source,
                  struct errmsg *msg)
{
    const struct managed_host *host = &r->new->host;
    struct host_build build = {.r = r};
    const struct restore_hook hook = {edit_restored, &build, r->old_history,
                                      &build.later};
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
        .skip_hash_check = r->options.skip_hash_check,
        .progress = true,
        .hook = &hook,
    };
    int err = flags_read_bump(&r->options, &request.bump_revision, msg);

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
        err = run_restore_request(&build, &request, msg);
    if (err < 0)
        restore_discard_new(r);
    free(members);
    free(url);
    return err;
}
