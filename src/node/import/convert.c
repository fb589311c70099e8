/* Converts etcd's database to a store: copies its records, then writes the
 * membership, Raft's configuration, and the applied index and term. */
#include "internal.h"

#include "chorad/alarm.h"
#include "chorad/base/log.h"
#include "chorad/base/progress_meter.h"
#include "chorad/quota_fit.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct conversion {
    struct store *store;
    const struct wal_contents *log;
    const struct membership *history;
    uint64_t quota_bytes;
};

static int report_progress(void *arg, const struct snapshot_progress *at)
{
    progress_meter_at(arg, at->done, at->total, at->records);
    return 0;
}

static struct bytes text_bytes(const char *s)
{
    return bytes_of(s, strlen(s));
}

static int delete_meta(void *arg, struct bytes key, struct bytes value)
{
    (void)value;
    store_delete(arg, STORE_MEMBERS, key);
    return 0;
}

static int delete_removed(void *arg, struct bytes key, struct bytes value)
{
    (void)value;
    store_delete(arg, STORE_MEMBERS_REMOVED, key);
    return 0;
}

/* Writes the membership in etcd's format, which is also the one that the
 * cluster module reads. */
static void store_members(struct store *store, const struct membership *m)
{
    char key[17];

    for (size_t i = 0; i < m->n; i++) {
        char *json = cluster_member_json(&m->members[i]);

        (void)snprintf(key, sizeof(key), "%" PRIx64, m->members[i].id);
        (void)store_put(store, STORE_MEMBERS, text_bytes(key),
                        text_bytes(json));
        free(json);
    }
    for (size_t i = 0; i < m->n_removed; i++) {
        (void)snprintf(key, sizeof(key), "%" PRIx64, m->removed[i]);
        (void)store_put(store, STORE_MEMBERS_REMOVED, text_bytes(key),
                        text_bytes("removed"));
    }
    if (m->version != NULL)
        (void)store_put(store, STORE_CLUSTER, text_bytes("clusterVersion"),
                        text_bytes(m->version));
}

/* Deletes the database's members first, because after a restore they may be
 * those of the cluster that was backed up. */
static int replace_members(struct conversion *c)
{
    /* Deleting while reading is safe: a deletion waits in the store's queue,
     * and the reader sees the records as they were. */
    int err = store_load(c->store, STORE_MEMBERS, delete_meta, c->store);

    if (err == 0)
        err = store_load(c->store, STORE_MEMBERS_REMOVED, delete_removed,
                         c->store);
    if (err == 0)
        store_members(c->store, c->history);
    return err;
}

static int compare_membership(const void *a, const void *b)
{
    const struct cluster_member *x = a;
    const struct cluster_member *y = b;

    return x->id < y->id ? -1 : x->id > y->id;
}

static void save_conf_state(struct cluster *cluster,
                            const struct cluster_member *members, size_t n)
{
    uint64_t *voters = mem_alloc((n + 1) * sizeof(uint64_t));
    uint64_t *learners = mem_alloc((n + 1) * sizeof(uint64_t));
    size_t n_voters = 0;
    size_t n_learners = 0;

    for (size_t i = 0; i < n; i++) {
        if (members[i].is_learner)
            learners[n_learners++] = members[i].id;
        else
            voters[n_voters++] = members[i].id;
    }
    cluster_save_conf_state(cluster, voters, n_voters, learners, n_learners);
    free(voters);
    free(learners);
}

/* Derives Raft's configuration from the members (source: etcd 3.7, which does
 * not read its stored ConfState either). */
static int put_conf_state(struct conversion *c, struct errmsg *msg)
{
    const struct membership *history = c->history;
    const struct cluster_member *members;
    struct cluster *cluster;
    size_t n;
    int err = cluster_open(c->store, &cluster, msg);

    if (err < 0)
        return err;
    members = cluster_members(cluster, &n);
    /* Sort the members by id, like those of a cluster that is read from the
     * store. */
    if (history != NULL) {
        members = history->members;
        n = history->n;
        if (n > 1)
            qsort(history->members, n, sizeof(members[0]), compare_membership);
    }
    save_conf_state(cluster, members, n);
    cluster_close(cluster);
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
    struct quota_fit fit = {.quota_bytes = c->quota_bytes,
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
    int err = store_open(&config, &c->store, msg);

    if (err < 0)
        return err;
    err = put_conf_state(c, msg);
    if (err == 0 && c->history != NULL) {
        err = replace_members(c);
        if (err < 0)
            (void)err_set(msg, err, "%s: failed to write the membership: %s",
                          dir, err_text(err));
    }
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

int import_convert(const struct database *db, const char *dir,
                   const struct wal_contents *log,
                   const struct membership *history, uint64_t quota_bytes,
                   struct errmsg *msg)
{
    struct conversion c = {
        .log = log, .history = history, .quota_bytes = quota_bytes};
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
