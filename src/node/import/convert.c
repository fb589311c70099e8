/* Converts etcd's database to a store: copies its records, then writes the
 * member table, and the applied index and term. */
#include "internal.h"

#include "chorad/alarm.h"
#include "chorad/base/log.h"
#include "chorad/base/progress_meter.h"
#include "chorad/quota_fit.h"
#include "node/member_table.h"

struct conversion {
    struct store *store;
    const struct import_config *config;
    const struct wal_contents *log;
};

static int report_progress(void *arg, const struct snapshot_progress *at)
{
    progress_meter_at(arg, at->done, at->total, at->records);
    return 0;
}

static int add_entry_bytes(void *arg, const struct raft_entry *entry,
                           struct errmsg *msg)
{
    (void)msg;
    *(uint64_t *)arg += entry->len;
    return 0;
}

/* Warns if the data may not fit the quota once it has grown back into the free
 * pages of etcd's file, as it usually does after a compaction. The estimate is
 * capped at twice that file's size, because LMDB's worst case is a record of
 * about 2 kB that takes a whole page of 4 KiB. */
static void warn_of_regrowth(struct quota_fit fit,
                             const struct snapshot_info *info,
                             uint64_t converted_bytes)
{
    double growth = (double)converted_bytes / (double)(info->used_bytes + 1);

    fit.store_bytes =
        (uint64_t)((double)info->bytes * (growth < 2 ? growth : 2));
    if (growth > 1 && !quota_fit_holds(&fit))
        log_warn(
            "the data fits the quota now, but may not if it grows back "
            "to the size that it had in etcd",
            LOG_U64("quota-bytes", fit.quota_bytes),
            LOG_U64("needed-quota-bytes", quota_fit_needed(fit.store_bytes)),
            LOG_STR("remedy", "restart every chorad member with that "
                              "--quota-backend-bytes"));
}

static int check_converted_size(const struct conversion *c,
                                const struct snapshot_info *info,
                                struct errmsg *msg)
{
    uint64_t unapplied = 0;
    const struct wal_visit visit = {
        .after = info->index, .entry = add_entry_bytes, .arg = &unapplied};
    struct quota_fit fit = {.quota_bytes = c->config->quota_bytes,
                            .from_chorad = info->by_chorad};
    struct alarms *alarms;
    int err = wal_contents_visit(c->log, &visit, msg);

    if (err < 0)
        return err;
    fit.store_bytes = store_size(c->store).total + unapplied;
    fit.etcd_bytes = info->bytes + unapplied;
    if (quota_fit_holds(&fit)) {
        warn_of_regrowth(fit, info, store_size(c->store).total);
        return 0;
    }
    err = alarms_open(c->store, &alarms, msg);
    if (err < 0)
        return err;
    fit.has_alarm = alarms_active(alarms, ALARM_NOSPACE);
    alarms_close(alarms);
    err = quota_fit_check(&fit, msg);
    return err < 0 ? err_wrap(msg, err, "etcd's files are unchanged") : 0;
}

static int finish_conversion(struct conversion *c, const char *dir,
                             const struct snapshot_info *info,
                             struct errmsg *msg)
{
    struct store_config config = {.dir = dir};
    struct member_table_directory directory = {.data_dir = c->config->data_dir,
                                               .wal_dir = c->config->wal_dir,
                                               .log = c->log,
                                               .index = info->index};
    int err = store_open(&config, &c->store, msg);

    if (err < 0)
        return err;
    err = member_table_import(c->store, &directory, msg);
    if (err == 0) {
        /* The mark comes last, because the store flushes only the writes before
         * a mark. Older versions of etcd do not store the term in the database.
         * import_db_open has checked that the WAL has it. */
        store_mark(c->store, info->index,
                   wal_contents_term(c->log, info->index));
        err = store_flush_wait(c->store);
        if (err < 0)
            (void)err_set(msg, err, "%s: write: %s", dir, err_text(err));
    }
    if (err == 0)
        err = check_converted_size(c, info, msg);
    store_close(c->store);
    return err;
}

int import_convert(const struct import_config *config,
                   const struct database *db, const char *dir,
                   const struct wal_contents *log, struct errmsg *msg)
{
    struct conversion c = {.config = config, .log = log};
    struct progress_meter meter;
    struct snapshot_build build = {
        .file = {db->fd, db->path},
        .dir = dir,
        .progress = report_progress,
        .arg = &meter,
    };
    struct snapshot_info info;
    int err;

    progress_meter_begin(&meter, progress_meter_style(PROGRESS_METER_LOG),
                         "converting the etcd database");
    err = snapshot_build(&build, &info, msg);
    progress_meter_end(&meter);
    return err == 0 ? finish_conversion(&c, dir, &info, msg) : err;
}
