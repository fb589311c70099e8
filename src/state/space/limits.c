/* Decides whether puts fit the limits of their prefixes, and reports the limits' state.
 *
 * The table is rebuilt by the first thread that needs it after the auth revision has
 * changed. Locks are taken in this order: the metrics registry, the table, and then the
 * roles or the index. */
#include "limit_table.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/metrics.h"
#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/base/units.h"

#include <pthread.h>
#include <stdlib.h>

/* What a record has besides its key and value: tags, lengths, revisions and a lease. */
#define RECORD_FIELDS_BYTES 32
#define LOG_EVERY_NS (10 * NS_PER_S)

struct space_limits {
    struct auth *auth;
    struct mvcc *mvcc;
    pthread_rwlock_t lock; /* guards the table */
    struct limit_table table;
    _Atomic uint64_t auth_rev; /* the table is at least this new */
    atomic_bool exist;
    _Atomic uint64_t log_due_ns;
};

static void follow_roles(struct space_limits *limits)
{
    struct limit_table table = {0};
    uint64_t rev;

    if (atomic_load(&limits->auth_rev) == auth_revision(limits->auth))
        return;
    pthread_rwlock_wrlock(&limits->lock);
    /* Read the revision before the roles. A change in between causes another rebuild. */
    rev = auth_revision(limits->auth);
    if (atomic_load(&limits->auth_rev) != rev) {
        auth_roles_with_prefix(limits->auth, SPACE_LIMIT_ROLE_PREFIX,
                               limit_table_add_role, &table);
        limit_table_finish(&table, &limits->table);
        limit_table_close(&limits->table);
        limits->table = table;
        atomic_store(&limits->exist, table.n > 0);
        atomic_store(&limits->auth_rev, rev);
    }
    pthread_rwlock_unlock(&limits->lock);
}

static void lock_current_table(struct space_limits *limits)
{
    follow_roles(limits);
    pthread_rwlock_rdlock(&limits->lock);
}

bool space_limits_exist(struct space_limits *limits)
{
    follow_roles(limits);
    return atomic_load(&limits->exist);
}

static uint64_t used_bytes(const struct space_limits *limits,
                           const struct limit_entry *entry)
{
    return mvcc_usage_bytes(
        mvcc_usage(limits->mvcc, entry->prefix, entry->end));
}

/* ---- admitting puts ---- */

/* Measuring the prefix takes the index's lock. That is not needed again until the member
 * has applied, under all prefixes together, as many bytes as this one had free. */
static int check_limit(const struct space_limits *limits,
                       struct limit_entry *entry, uint64_t bytes,
                       struct mvcc_usage *usage)
{
    uint64_t added = mvcc_added_bytes(limits->mvcc);
    uint64_t used;

    if (added + bytes <= atomic_load(&entry->fits_until))
        return 0;
    *usage = mvcc_usage(limits->mvcc, entry->prefix, entry->end);
    used = mvcc_usage_bytes(*usage);
    if (used + bytes > entry->limit_bytes)
        return ERR_SPACE_LIMIT;
    atomic_store(&entry->fits_until, added + entry->limit_bytes - used);
    return 0;
}

static uint64_t record_bytes(const struct space_limits *limits,
                             const struct space_put *put)
{
    uint64_t bytes = put->key.len + put->value_len;

    if (put->keeps_value) {
        struct buf end = {0};

        buf_append(&end, put->key.data, put->key.len);
        buf_append(&end, "", 1);
        bytes = mvcc_usage(limits->mvcc, put->key, bytes_of(end.data, end.len))
                    .live_bytes;
        buf_close(&end);
    }
    return bytes + RECORD_FIELDS_BYTES;
}

/* Returns the bytes of the leading puts that have the prefix. */
static uint64_t bytes_under(const struct space_limits *limits,
                            const struct space_put *puts, size_t n,
                            struct bytes prefix)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < n && bytes_has_prefix(puts[i].key, prefix); i++)
        bytes += record_bytes(limits, &puts[i]);
    return bytes;
}

/* The puts are sorted, so those of one limit are adjacent. Each limit is checked at its
 * first put. */
static int check_limits_from(const struct space_limits *limits,
                             const struct space_put *puts, size_t i, size_t n,
                             struct space_refusal *refusal)
{
    struct limit_entry *entry = limit_table_find(&limits->table, puts[i].key);

    for (; entry != NULL; entry = entry->parent) {
        struct mvcc_usage usage = {0};
        uint64_t bytes;

        if (i > 0 && bytes_has_prefix(puts[i - 1].key, entry->prefix))
            break;
        bytes = bytes_under(limits, puts + i, n - i, entry->prefix);
        if (check_limit(limits, entry, bytes, &usage) < 0) {
            *refusal = (struct space_refusal){
                {bytes_of(puts[i].key.data, entry->prefix.len),
                 entry->limit_bytes, mvcc_usage_bytes(usage)},
                bytes,
                usage.live_bytes + bytes <= entry->limit_bytes};
            return ERR_SPACE_LIMIT;
        }
    }
    return 0;
}

static int compare_puts(const void *a, const void *b)
{
    return bytes_cmp(((const struct space_put *)a)->key,
                     ((const struct space_put *)b)->key);
}

int space_limits_admit(struct space_limits *limits, struct space_put *puts,
                       size_t n, struct space_refusal *refusal)
{
    int err = 0;

    if (n > 1)
        qsort(puts, n, sizeof(*puts), compare_puts);
    lock_current_table(limits);
    for (size_t i = 0; i < n && err == 0; i++)
        err = check_limits_from(limits, puts, i, n, refusal);
    pthread_rwlock_unlock(&limits->lock);
    return err;
}

/* ---- reports ---- */

static char *refusal_text(const struct space_refusal *refusal)
{
    char *used = size_text(refusal->limit.used_bytes);
    char *limit = size_text(refusal->limit.limit_bytes);
    char *added = size_text(refusal->added_bytes);
    struct buf text = {0};

    buf_printf(&text, "%s: the prefix ", err_text(ERR_SPACE_LIMIT));
    quote_bytes(&text, refusal->limit.prefix);
    buf_printf(&text,
               " uses %s of its limit of %s, and the write would add %s; "
               "compact the history, after deleting keys there if necessary, "
               "or raise the limit with `chorad space limit`",
               used, limit, added);
    buf_append(&text, "", 1);
    free(used);
    free(limit);
    free(added);
    return (char *)text.data;
}

char *space_limits_report(struct space_limits *limits,
                          const struct space_refusal *refusal)
{
    const struct space_limit *limit = &refusal->limit;
    uint64_t due_ns = atomic_load(&limits->log_due_ns);
    uint64_t now_ns = clock_mono_ns();
    struct limit_entry *entry;

    lock_current_table(limits);
    entry = limit_table_find(&limits->table, limit->prefix);
    if (entry != NULL && entry->prefix.len == limit->prefix.len)
        atomic_fetch_add(&entry->refusals, 1);
    pthread_rwlock_unlock(&limits->lock);
    if (refusal->fits_without_history)
        mvcc_overtake_watchers(limits->mvcc);
    if (now_ns >= due_ns &&
        atomic_compare_exchange_strong(&limits->log_due_ns, &due_ns,
                                       now_ns + LOG_EVERY_NS))
        log_warn("refusing writes under a prefix that has reached its limit",
                 LOG_BYTES("prefix", limit->prefix.data, limit->prefix.len),
                 LOG_U64("used-bytes", limit->used_bytes),
                 LOG_U64("limit-bytes", limit->limit_bytes),
                 LOG_STR("remedy", "run `chorad space PREFIX` to see what "
                                   "fills it"));
    return refusal_text(refusal);
}

void space_limits_visit(struct space_limits *limits, struct bytes prefix,
                        void (*visit)(void *arg,
                                      const struct space_limit *limit),
                        void *arg)
{
    lock_current_table(limits);
    for (size_t i = 0; i < limits->table.n; i++) {
        const struct limit_entry *entry = &limits->table.entries[i];

        if (bytes_has_prefix(entry->prefix, prefix) ||
            bytes_has_prefix(prefix, entry->prefix))
            visit(arg, &(struct space_limit){entry->prefix, entry->limit_bytes,
                                             used_bytes(limits, entry)});
    }
    pthread_rwlock_unlock(&limits->lock);
}

/* ---- metrics ---- */

enum limit_metric { LIMIT_BYTES, LIMIT_USED, LIMIT_REFUSALS };

static void list_limit_series(struct space_limits *limits,
                              enum limit_metric metric,
                              struct metric_series_list *list)
{
    lock_current_table(limits);
    for (size_t i = 0; i < limits->table.n; i++) {
        const struct limit_entry *entry = &limits->table.entries[i];
        uint64_t value = entry->limit_bytes;

        if (metric == LIMIT_USED)
            value = used_bytes(limits, entry);
        else if (metric == LIMIT_REFUSALS)
            value = atomic_load(&entry->refusals);
        metric_list_series(list, (struct metric_label){"prefix", entry->label},
                           (double)value);
    }
    pthread_rwlock_unlock(&limits->lock);
}

static void list_limit_bytes(void *arg, struct metric_series_list *list)
{
    list_limit_series(arg, LIMIT_BYTES, list);
}

static void list_used_bytes(void *arg, struct metric_series_list *list)
{
    list_limit_series(arg, LIMIT_USED, list);
}

static void list_refusals(void *arg, struct metric_series_list *list)
{
    list_limit_series(arg, LIMIT_REFUSALS, list);
}

struct space_limits *space_limits_open(struct auth *auth, struct mvcc *mvcc)
{
    struct space_limits *limits = mem_zalloc(sizeof(*limits));

    limits->auth = auth;
    limits->mvcc = mvcc;
    pthread_rwlock_init(&limits->lock, NULL);
    metric_list(METRIC_GAUGE, "chorad_space_limit_bytes",
                "The limit of a prefix.", list_limit_bytes, limits);
    metric_list(METRIC_GAUGE, "chorad_space_used_bytes",
                "Live and history bytes under a prefix that has a limit.",
                list_used_bytes, limits);
    metric_list(METRIC_COUNTER, "chorad_space_refused_writes_total",
                "Writes that this member has refused at a prefix's limit.",
                list_refusals, limits);
    return limits;
}

void space_limits_close(struct space_limits *limits)
{
    if (limits == NULL)
        return;
    metric_forget(limits);
    limit_table_close(&limits->table);
    pthread_rwlock_destroy(&limits->lock);
    free(limits);
}
