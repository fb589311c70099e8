/* Opens, ticks and stops the uploader. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/filter.h"

#include <stdlib.h>
#include <string.h>

/* At shutdown, pending entries are shipped for this long. */
#define FLUSH_MS 3000
/* An S3 request with a transient error is retried for this long before the job
 * fails. */
#define RETRY_MS 10000

int uploader_open_target(const struct node_backup_config *config,
                         struct objstore **out, struct errmsg *msg)
{
    const struct objstore_options options = {
        .endpoint = config->s3_endpoint,
        .region = config->s3_region,
        .ca_file = config->s3_ca_file,
        .credentials_file = config->s3_credentials_file,
        .instance_role = config->s3_instance_role,
        .unconditional_writes = config->s3_unconditional_writes,
        .retry_ms = RETRY_MS,
    };

    return objstore_open(out, config->url, &options, msg);
}

int uploader_newest_history(const struct node_backup_config *config,
                            uint64_t *id, struct errmsg *msg)
{
    struct backup_catalog catalog = {0};
    struct objstore *store = NULL;
    int err = uploader_open_target(config, &store, msg);

    if (err == 0)
        err = backup_list(store, "", &catalog, msg);
    *id = err == 0 && catalog.history_count > 0
              ? catalog.histories[catalog.history_count - 1].id
              : 0;
    backup_catalog_close(&catalog);
    objstore_close(store);
    return err;
}

static int open_recipients(struct upload_settings *settings, struct errmsg *msg)
{
    const struct node_backup_config *config = settings->config;
    struct buf list = {0};
    int err;

    if (config->recipient_count == 0)
        return 0;
    for (size_t i = 0; i < config->recipient_count; i++) {
        const char *key =
            config->recipients[i] + strspn(config->recipients[i], " \t");

        buf_printf(&list, "%s%s", i > 0 ? "," : "", key);
        /* The fingerprint is a sum, so that the order of the recipients does
         * not matter. */
        settings->keys += crc32c(0, key, strlen(key));
    }
    settings->keys |= 1;
    buf_append(&list, "", 1);
    settings->recipients = (char *)list.data;
    err = filter_check_recipients(settings->recipients, msg);
    return err < 0 ? err_wrap(msg, err, "--backup-encrypt-to") : 0;
}

int uploader_open(struct uploader **out, struct members *members,
                  struct errmsg *msg)
{
    const struct node_backup_config *config = &members->config->backup;
    struct upload_metrics metrics;
    struct metric *bytes =
        uploader_register_metrics(&metrics, config->url != NULL);
    struct uploader *u;
    int err;

    *out = NULL;
    if (config->url == NULL)
        return 0;
    u = mem_zalloc(sizeof(*u));
    u->members = members;
    u->identity = standing_identity(members->standing);
    u->engine = members->engine;
    u->metrics = metrics;
    u->settings = (struct upload_settings){.config = config, .bytes = bytes};
    u->planner.segment_interval_ns = config->segment_interval_ns;
    u->planner.base_interval_ns = config->base_interval_ns;
    u->log.settings = &u->settings;
    err = uploader_open_target(config, &u->log.objstore, msg);
    err = err < 0 ? err_wrap(msg, err, "ETCD_BACKUP_URL or --backup-url")
                  : open_recipients(&u->settings, msg);
    if (err < 0) {
        uploader_close(u);
        return err;
    }
    u->settings.url_sum = backup_url_sum(objstore_url(u->log.objstore));
    members->backup_status = uploader_status;
    members->backup_arg = u;
    *out = u;
    return 0;
}

/* Keeps the unshipped entries in the WAL. The last shipped entry is kept too,
 * because a new leader compares the newest segment with its WAL. A burst of
 * writes that merely outruns the uploads causes no gap while the disk has space. */
static void hold_unshipped(struct uploader *u)
{
    bool is_uploading = engine_is_leader(u->engine) && u->planner.joined &&
                        u->log_error.text[0] == '\0';

    wal_hold(engine_wal(u->engine), u->planner.progress.shipped,
             u->settings.config->max_wal_bytes, is_uploading);
}

void uploader_start(struct uploader *u, const char *wal_dir)
{
    if (u == NULL)
        return;
    u->settings.wal_dir = wal_dir;
    hold_unshipped(u);
}

void uploader_note_applied(struct uploader *u)
{
    if (u != NULL)
        marks_add(&u->marks, (struct backup_mark){engine_applied(u->engine),
                                                  (uint64_t)mvcc_revision(
                                                      u->members->domain->mvcc),
                                                  clock_wall_ns() / NS_PER_MS});
}

bool uploader_wal_lacks_entries(const struct uploader *u)
{
    return wal_purged_before(engine_wal(u->engine)) >
           u->planner.progress.shipped + 1;
}

void uploader_check(struct uploader *u, uint64_t now_ns)
{
    uint64_t shipped;

    if (u == NULL || engine_ends(u->engine))
        return;
    /* This gives a time mark to the entries that came with a restart or a
     * snapshot. */
    uploader_note_applied(u);
    shipped = u->planner.progress.shipped;
    if (!engine_is_leader(u->engine))
        uploader_follow(u, now_ns);
    else if (shipped != 0 &&
             (u->planner.joined || u->log_error.text[0] != '\0') &&
             uploader_wal_lacks_entries(u))
        uploader_count_gap(u, "the WAL has reached --backup-max-wal-bytes, or "
                              "its share of the free disk space");
    uploader_run_jobs(u, now_ns);
    hold_unshipped(u);
    marks_drop(&u->marks, shipped);
    uploader_update_metrics(u);
}

bool uploader_has_seen_backup(const struct uploader *u, uint64_t history)
{
    const struct identity *identity = u->identity;

    return identity->backup_url == u->settings.url_sum &&
           identity->backup_history == history;
}

void uploader_note_backup_exists(struct uploader *u, bool encrypted)
{
    const struct identity *identity = u->identity;

    if (uploader_has_seen_backup(u, identity->history) &&
        (identity->backup_encrypted || !encrypted))
        return;
    standing_note_backup(u->members->standing, u->settings.url_sum, encrypted);
}

void uploader_request_base(struct uploader *u, uint64_t index,
                           uint64_t replaced_ms)
{
    /* An index that no base can reach would cause one base after another. */
    if (u != NULL && index <= engine_applied(u->engine))
        planner_request_base(&u->planner, index, replaced_ms);
}

bool uploader_is_restorable(const struct uploader *u)
{
    const struct planner_view view = uploader_view(u, clock_mono_ns());

    return u->log_error.text[0] == '\0' &&
           planner_is_restorable(&u->planner, &view);
}

/* ---- shutdown ---- */

static void on_stop_timer_closed(uv_handle_t *handle)
{
    struct uploader *u = handle->data;

    engine_release(u->engine);
}

void uploader_end_flush(struct uploader *u)
{
    u->flushing = false;
    uv_close((uv_handle_t *)&u->stop_timer, on_stop_timer_closed);
}

static void on_flush_deadline(uv_timer_t *timer)
{
    struct uploader *u = timer->data;

    log_warn("shutting down before all entries are in the backup",
             LOG_U64("shipped-index", u->planner.progress.shipped),
             LOG_U64("applied-index", engine_applied(u->engine)));
    objstore_cancel(u->log.objstore);
}

void uploader_stop(struct uploader *u)
{
    if (u == NULL)
        return;
    CHECK(uv_timer_init(engine_loop(u->engine), &u->stop_timer) == 0);
    u->stop_timer.data = u;
    CHECK(uv_timer_start(&u->stop_timer, on_flush_deadline, FLUSH_MS, 0) == 0);
    engine_hold(u->engine);
    u->flushing = true;
    uploader_run_jobs(u, clock_mono_ns());
}

void uploader_close(struct uploader *u)
{
    if (u == NULL)
        return;
    wal_cursor_close(u->log.cursor);
    log_job_free_buffers(&u->log);
    buf_close(&u->log.marks);
    objstore_close(u->log.objstore);
    free(u->settings.recipients);
    free(u);
}
