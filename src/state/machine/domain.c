/* Opens the store and its in-memory state in dependency order. */
#include "chorad/domain.h"

#include "chorad/base/log.h"
#include "chorad/base/metrics.h"
#include <stdlib.h>

/* From this file size on, the store may verify its pages in the background. A
 * smaller file is verified quickly at startup, so that no compaction has to
 * wait for the check. */
#define CHECK_LATER_BYTES ((uint64_t)32 << 20)

/* ---- callbacks and metrics ---- */

static int await_domain_wal(void *arg, struct errmsg *msg)
{
    const struct domain *domain = arg;

    return domain->hooks->await_wal(domain->arg, msg);
}

static void on_domain_flushed(void *arg, uint64_t seq)
{
    const struct domain *domain = arg;

    /* The flush thread already runs before mvcc_open has returned. */
    if (domain->mvcc != NULL)
        mvcc_flushed(domain->mvcc, seq);
}

static void on_domain_failed(void *arg, int err, const struct errmsg *msg)
{
    const struct domain *domain = arg;

    /* Remove the index checkpoint. The next startup then verifies all pages
     * first, and reports the damage before it serves clients. */
    if (err == ERR_CORRUPT)
        mvcc_drop_checkpoint(domain->dir);
    domain->hooks->failed(domain->arg, err, msg->text);
}

static void on_domain_corrupt(void *arg, enum store_bucket bucket,
                              struct bytes key)
{
    const struct domain *domain = arg;
    struct mvcc_rev rev;
    bool tombstone;

    if (bucket == STORE_KEY && mvcc_decode_rev(key, &rev, &tombstone) == 0)
        log_error("a damaged record was found in the store",
                  LOG_STR("bucket", store_bucket_name(bucket)),
                  LOG_I64("revision", rev.main), LOG_I64("sub", rev.sub));
    else
        log_error("a damaged record was found in the store",
                  LOG_STR("bucket", store_bucket_name(bucket)),
                  LOG_BYTES("key", key.data, key.len));
    domain->hooks->corrupt(domain->arg);
}

static void attach_lease(void *arg, int64_t lease, struct bytes key)
{
    const struct domain *domain = arg;

    lessor_attach(domain->lessor, lease, key);
}

static void on_changed(void *arg, int64_t rev,
                       const struct mvcc_change *changes, size_t n)
{
    const struct domain *domain = arg;

    if (changes != NULL)
        feed_add(domain->feed, rev, changes, n);
    else
        feed_skip(domain->feed, rev, mvcc_txn_span(domain->mvcc));
}

static double read_quota(void *arg)
{
    const struct domain *domain = arg;

    /* Without a quota the metric is negative, as in etcd. A value of 0 would
     * trigger the alerts that divide by it. */
    return domain->quota_bytes > 0 ? (double)domain->quota_bytes : -1;
}

static double read_nospace(void *arg)
{
    const struct domain *domain = arg;

    return alarms_active(domain->alarms, ALARM_NOSPACE);
}

static double read_corrupt(void *arg)
{
    const struct domain *domain = arg;

    return alarms_active(domain->alarms, ALARM_CORRUPT);
}

/* etcd's alarm metric changes only when an Alarm request is applied, so it can
 * miss an alarm from before a restart. chorad_alarm_active reports the stored
 * alarms. */
static void register_domain_metrics(struct domain *domain)
{
    static const char help[] = "1 while any member has raised this alarm.";
    const struct metric_label nospace = {"alarm", "NOSPACE"};
    const struct metric_label corrupt = {"alarm", "CORRUPT"};

    metric_read(METRIC_GAUGE, "etcd_server_quota_backend_bytes",
                "Current backend storage quota size in bytes.", NULL, 0,
                (struct metric_source){read_quota, domain});
    metric_read(METRIC_GAUGE, "chorad_alarm_active", help, &nospace, 1,
                (struct metric_source){read_nospace, domain});
    metric_read(METRIC_GAUGE, "chorad_alarm_active", help, &corrupt, 1,
                (struct metric_source){read_corrupt, domain});
}

/* ---- opening ---- */

/* Defragments the store before any client is served, if enough of its file is
 * free. A failure is ignored: if the copy fails, the old file stays in use. */
static void defrag_at_start(const struct domain *domain)
{
    struct store_size size = store_size(domain->store);
    uint64_t threshold = domain->config.defrag_threshold_mib << 20;

    if (threshold == 0)
        return;
    if (size.file < size.in_use + threshold) {
        log_info("Skipping defragmentation",
                 LOG_U64("current-db-size-bytes", size.file),
                 LOG_U64("current-db-size-in-use-bytes", size.in_use),
                 LOG_U64("bootstrap-defrag-threshold-bytes", threshold));
        return;
    }
    (void)store_defrag(domain->store, NULL); /* logs its result */
}

/* Loads the in-memory state from the open store. The lessor must be opened
 * before the index, because mvcc_open attaches the keys to their leases. */
static int open_domain_parts(struct domain *domain, bool aside,
                             struct errmsg *msg)
{
    const struct domain_config *config = &domain->config;
    struct mvcc_config mvcc = config->mvcc;
    int err =
        lessor_open(domain->store, config->min_ttl_s, &domain->lessor, msg);

    mvcc.aside = aside;
    mvcc.quota_bytes = domain->quota_bytes;
    mvcc.checkpoint_dir = !aside && mvcc.checkpoint_ns > 0 ? domain->dir : NULL;
    mvcc.ends_process = mvcc.ends_process && !aside;
    if (err == 0)
        err = alarms_open(domain->store, &domain->alarms, msg);
    if (err == 0)
        err = cluster_open(domain->store, &domain->cluster, msg);
    if (err == 0 && config->lease_checkpoint)
        lessor_enable_checkpoints(domain->lessor);
    if (err == 0)
        err = mvcc_open(domain->store, &mvcc, attach_lease, domain,
                        &domain->mvcc, msg);
    if (err == 0)
        err = auth_open(domain->store, domain->tokens,
                        aside ? 0 : config->bcrypt_cost, &domain->auth, msg);
    if (err == 0)
        domain->tokens = NULL;
    return err;
}

/* Marks a new store's initial records, so that they are flushed without waiting
 * for the first entry. A snapshot may arrive before that entry, and
 * store_replace requires that all queued operations are marked. */
static void mark_new_store(const struct domain *domain)
{
    uint64_t index;
    uint64_t term;

    store_consistent_index(domain->store, &index, &term);
    if (index == 0)
        store_mark(domain->store, index, term);
}

int domain_open(struct domain *domain, char *dir, struct errmsg *msg)
{
    struct store_config store = domain->config.store;
    int err;

    domain->dir = dir;
    store.dir = dir;
    store.await_wal =
        domain->hooks->await_wal != NULL ? await_domain_wal : NULL;
    store.flushed = on_domain_flushed;
    store.failed = on_domain_failed;
    store.arg = domain;
    /* Verify the pages in the background only if there is an index checkpoint.
     * Without one, mvcc_open reads all records anyway. */
    if (domain->config.mvcc.checkpoint_ns > 0 && mvcc_has_checkpoint(dir))
        store.check_later = CHECK_LATER_BYTES;
    err = store_open(&store, &domain->store, msg);
    if (err < 0)
        return err;
    if (domain->hooks->corrupt != NULL)
        store_on_corrupt(domain->store, on_domain_corrupt, domain);
    store_convert_large_pages(domain->store, domain->quota_bytes);
    defrag_at_start(domain);
    err = open_domain_parts(domain, false, msg);
    if (err < 0)
        return err;
    mark_new_store(domain);
    register_domain_metrics(domain);
    domain->space_limits = space_limits_open(domain->auth, domain->mvcc);
    return 0;
}

void domain_start(struct domain *domain)
{
    struct apply_config config = {
        .store = domain->store,
        .mvcc = domain->mvcc,
        .lessor = domain->lessor,
        .cluster = domain->cluster,
        .alarms = domain->alarms,
        .auth = domain->auth,
        .cluster_id = domain->cluster_id,
        .member_id = domain->member_id,
        .quota_bytes = domain->quota_bytes,
        .checkpoint_persist = domain->config.lease_checkpoint_persist,
        .slow_ns = domain->config.slow_apply_ns,
        .changed = domain->feed != NULL ? on_changed : NULL,
        .arg = domain,
    };

    apply_free(domain->apply);
    domain->apply = apply_new(&config);
}

void domain_close(struct domain *domain)
{
    metric_forget(domain);
    space_limits_close(domain->space_limits);
    apply_free(domain->apply);
    /* Stop the store first: its callbacks use the index. */
    if (domain->store != NULL)
        store_stop(domain->store);
    if (domain->mvcc != NULL)
        mvcc_close(domain->mvcc);
    if (domain->store != NULL)
        store_close(domain->store);
    lessor_close(domain->lessor);
    alarms_close(domain->alarms);
    auth_close(domain->auth);
    auth_tokens_close(domain->tokens);
    cluster_close(domain->cluster);
    feed_free(domain->feed);
    free(domain->dir);
}

/* ---- replacing the domain ---- */

int domain_open_aside(struct domain *aside, const struct domain *domain,
                      const char *dir, struct errmsg *msg)
{
    struct store_config store = domain->config.store;
    int err;

    aside->config = domain->config;
    store.dir = dir;
    store.aside = true;
    err = store_open(&store, &aside->store, msg);
    if (err == 0)
        err = open_domain_parts(aside, true, msg);
    if (err == 0)
        store_stop(aside->store);
    return err;
}

void domain_swap(struct domain *domain, struct domain *aside)
{
    struct lessor *lessor = domain->lessor;
    struct cluster *cluster = domain->cluster;

    /* Renewals that wait in the old lessor for a revocation get ERR_NOT_LEADER,
     * because that lessor will apply no more entries. */
    lessor_demote(lessor);
    /* Swaps both the store and its index, under one lock, so that a reader of
     * the new index also reads the new store. */
    mvcc_swap(domain->mvcc, aside->mvcc, aside->store);
    domain->lessor = aside->lessor;
    aside->lessor = lessor;
    lessor_use_store(domain->lessor, domain->store);
    domain->cluster = aside->cluster;
    aside->cluster = cluster;
    cluster_use_store(domain->cluster, domain->store);
    /* Other threads keep pointers to these two, so exchange their contents
     * instead of the pointers. */
    alarms_swap(domain->alarms, aside->alarms);
    auth_swap(domain->auth, aside->auth);
    domain_start(domain);
}
