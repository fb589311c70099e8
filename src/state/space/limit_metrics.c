/* Exports the limits as metrics. Of the folders that inherit a limit, only the tracked ones have
 * series, so that their number is bounded. */
#include "internal.h"

#include "chorad/base/metrics.h"

enum limit_metric { LIMIT_BYTES, LIMIT_USED, LIMIT_REFUSALS };

static void list_prefix_series(struct metric_series_list *series,
                               struct bytes prefix, uint64_t value)
{
    struct buf label = {0};

    space_escape_prefix(&label, prefix);
    buf_append(&label, "", 1);
    metric_list_series(
        series, (struct metric_label){"prefix", (const char *)label.data},
        (double)value);
    buf_close(&label);
}

static void list_limit_series(struct space_limits *limits,
                              enum limit_metric metric,
                              struct metric_series_list *series)
{
    struct space_limit_list list;

    space_limits_list_tracked(limits, &list);
    for (size_t i = 0; i < list.n; i++) {
        const struct space_limit *limit = &list.limits[i];
        const uint64_t values[] = {[LIMIT_BYTES] = limit->limit_bytes,
                                   [LIMIT_USED] = limit->used_bytes,
                                   [LIMIT_REFUSALS] = limit->refusals};

        list_prefix_series(series, limit->prefix, values[metric]);
    }
    space_limit_list_close(&list);
}

static void list_limit_bytes(void *arg, struct metric_series_list *series)
{
    list_limit_series(arg, LIMIT_BYTES, series);
}

static void list_used_bytes(void *arg, struct metric_series_list *series)
{
    list_limit_series(arg, LIMIT_USED, series);
}

static void list_refusals(void *arg, struct metric_series_list *series)
{
    list_limit_series(arg, LIMIT_REFUSALS, series);
}

static void list_folder_limit_bytes(void *arg,
                                    struct metric_series_list *series)
{
    struct space_limits *limits = arg;

    space_limits_lock_table(limits);
    for (size_t i = 0; i < limits->table.n; i++) {
        const struct limit_entry *entry = &limits->table.entries[i];

        if (entry->folder_limit_bytes != NO_LIMIT)
            list_prefix_series(series, entry->prefix,
                               entry->folder_limit_bytes);
    }
    pthread_rwlock_unlock(&limits->lock);
}

void space_limits_export(struct space_limits *limits)
{
    metric_list(METRIC_GAUGE, "chorad_space_limit_bytes",
                "The limit of a prefix.", list_limit_bytes, limits);
    metric_list(METRIC_GAUGE, "chorad_space_used_bytes",
                "Live and history bytes under a prefix that has a limit.",
                list_used_bytes, limits);
    metric_list(METRIC_COUNTER, "chorad_space_refused_writes_total",
                "Writes that this member has refused at a prefix's limit.",
                list_refusals, limits);
    metric_list(METRIC_GAUGE, "chorad_space_folder_limit_bytes",
                "The limit of each folder under a prefix.",
                list_folder_limit_bytes, limits);
}
