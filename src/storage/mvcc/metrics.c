/* Exports the mvcc metrics. Counters on hot paths are read at scrape time. */
#include "internal.h"

#include "chorad/base/metrics.h"

static double read_counter(_Atomic uint64_t *counter)
{
    return (double)atomic_load_explicit(counter, memory_order_relaxed);
}

static double read_puts(void *arg)
{
    return read_counter(&((struct mvcc *)arg)->counters.puts);
}

static double read_deletes(void *arg)
{
    return read_counter(&((struct mvcc *)arg)->counters.deletes);
}

static double read_txns(void *arg)
{
    return read_counter(&((struct mvcc *)arg)->counters.txns);
}

static double read_put_bytes(void *arg)
{
    return read_counter(&((struct mvcc *)arg)->counters.put_bytes);
}

static double read_ranges(void *arg)
{
    return (double)readers_ranges(arg);
}

static double read_key_count(void *arg)
{
    struct mvcc *mvcc = arg;

    return (double)atomic_load_explicit(&mvcc->counters.keys,
                                        memory_order_relaxed);
}

static double read_current_rev(void *arg)
{
    return (double)mvcc_revision(arg);
}

static double read_compacted(void *arg)
{
    return (double)mvcc_compacted(arg);
}

static double read_live_bytes(void *arg)
{
    return (double)mvcc_total_usage(arg).live_bytes;
}

static double read_history_bytes(void *arg)
{
    return (double)mvcc_total_usage(arg).history_bytes;
}

static const struct {
    enum metric_type type;
    const char *name;
    const char *help;
    metric_read_cb read;
} readings[] = {
    {METRIC_COUNTER, "etcd_mvcc_put_total", "Puts applied by this member.",
     read_puts},
    {METRIC_COUNTER, "etcd_mvcc_delete_total",
     "Delete operations applied by this member.", read_deletes},
    {METRIC_COUNTER, "etcd_mvcc_range_total", "Ranges read by this member.",
     read_ranges},
    {METRIC_COUNTER, "etcd_mvcc_txn_total",
     "Transactions of more than one operation.", read_txns},
    {METRIC_GAUGE, "etcd_debugging_mvcc_total_put_size_in_bytes",
     "Bytes of keys and values put through this member.", read_put_bytes},
    {METRIC_GAUGE, "etcd_debugging_mvcc_keys_total", "Live keys.",
     read_key_count},
    {METRIC_GAUGE, "etcd_debugging_mvcc_current_revision",
     "The newest revision.", read_current_rev},
    {METRIC_GAUGE, "etcd_debugging_mvcc_compact_revision",
     "The revision of the newest compaction.", read_compacted},
    {METRIC_GAUGE, "chorad_mvcc_live_bytes",
     "Bytes of the newest records of all live keys.", read_live_bytes},
    {METRIC_GAUGE, "chorad_mvcc_history_bytes",
     "Bytes of older revisions and deleted keys, which a compaction removes.",
     read_history_bytes},
};

struct metric_histogram *metrics_index_pause_ms(void)
{
    return metric_histogram_exp(
        "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
        "Duration of compacting the index.", (struct metric_steps){0.5, 2, 14},
        NULL, 0);
}

struct metric_histogram *metrics_db_pause_ms(void)
{
    return metric_histogram_exp(
        "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
        "Duration of one compaction batch.", (struct metric_steps){1, 2, 13},
        NULL, 0);
}

struct metric_histogram *metrics_db_total_ms(void)
{
    return metric_histogram_exp(
        "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
        "Total duration of removing a compaction's "
        "records.",
        (struct metric_steps){100, 2, 14}, NULL, 0);
}

struct metric_histogram *metrics_hash_seconds(void)
{
    return metric_histogram_exp("etcd_mvcc_hash_duration_seconds",
                                "Duration of hashing the whole store.",
                                (struct metric_steps){0.01, 2, 15}, NULL, 0);
}

struct metric_histogram *metrics_hash_rev_seconds(void)
{
    return metric_histogram_exp("etcd_mvcc_hash_rev_duration_seconds",
                                "Duration of hashing up to a revision.",
                                (struct metric_steps){0.01, 2, 15}, NULL, 0);
}

struct metric *metrics_compact_keys(void)
{
    return metric_counter("etcd_debugging_mvcc_db_compaction_keys_total",
                          "Records removed by compactions.", NULL, 0);
}

struct metric *metrics_compact_last(void)
{
    return metric_gauge("etcd_debugging_mvcc_db_compaction_last",
                        "Unix time at which the last compaction finished;"
                        " 0 if none has since startup.",
                        NULL, 0);
}

void metrics_open(struct mvcc *mvcc)
{
    for (size_t i = 0; i < sizeof(readings) / sizeof(readings[0]); i++)
        metric_read(readings[i].type, readings[i].name, readings[i].help, NULL,
                    0, (struct metric_source){readings[i].read, mvcc});
    /* Register these now, so that /metrics lists them before their first
     * use. */
    metrics_index_pause_ms();
    metrics_db_pause_ms();
    metrics_db_total_ms();
    metrics_hash_seconds();
    metrics_hash_rev_seconds();
    metrics_compact_keys();
    metrics_compact_last();
}

void metrics_close(struct mvcc *mvcc)
{
    metric_forget(mvcc);
}
