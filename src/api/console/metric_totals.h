/* Defines the metrics that the console samples for its charts. */
#ifndef CHORAD_CONSOLE_FIGURES_H
#define CHORAD_CONSOLE_FIGURES_H

#include "chorad/base/metrics.h"

#define REQUESTS "etcd_server_request_duration_seconds"

#define READ_TYPES "type=\"Range\"|type=\"ReadonlyTxn\""
#define WRITE_TYPES "type=\"Put\"|type=\"DeleteRange\"|type=\"Txn\""
#define FSYNCS "etcd_disk_wal_fsync_duration_seconds"
#define COMMITS "etcd_disk_backend_commit_duration_seconds"
#define PEER_RTTS "etcd_network_peer_round_trip_time_seconds"

#define PERCENTILES(X, figure, name, metric, part)                             \
    X(figure##_P50, name "_p50_ms", P50, metric, part)                         \
    X(figure##_P95, name "_p95_ms", P95, metric, part)                         \
    X(figure##_P99, name "_p99_ms", P99, metric, part)

/* The kind defines how a figure is computed from two readings of its metric:
 *
 *   LEVEL  the current value          CALLS  observations per second
 *   RATE   the growth per second      MEAN   the mean observation, in ms
 *   P50, P95, P99                     percentiles of the observations, in ms
 *
 * Columns: figure, name in responses, kind, metric, part of its labels.
 * figures_read computes those without a metric. */
#define FIGURES(X)                                                             \
    X(RANGES, "ranges", CALLS, REQUESTS, "type=\"Range\"")                     \
    X(PUTS, "puts", CALLS, REQUESTS, "type=\"Put\"")                           \
    X(DELETES, "deletes", CALLS, REQUESTS, "type=\"DeleteRange\"")             \
    X(TXNS, "txns", CALLS, REQUESTS, "Txn\"")                                  \
    X(FAILED, "failed", CALLS, REQUESTS, "success=\"false\"")                  \
    X(CALL_MS, "call_ms", MEAN, REQUESTS, "")                                  \
    X(EVENTS, "events", RATE, "etcd_debugging_mvcc_events_total", "")          \
    X(RECEIVED, "received", RATE,                                              \
      "etcd_network_client_grpc_received_bytes_total", "")                     \
    X(SENT, "sent", RATE, "etcd_network_client_grpc_sent_bytes_total", "")     \
    X(COMMITTED, "committed", RATE, "etcd_server_proposals_committed_total",   \
      "")                                                                      \
    X(PENDING, "pending", LEVEL, "etcd_server_proposals_pending", "")          \
    X(BEHIND, "behind", LEVEL, "", "")                                         \
    X(LEADER_CHANGES, "leader_changes", LEVEL,                                 \
      "etcd_server_leader_changes_seen_total", "")                             \
    X(FSYNC_MS, "fsync_ms", MEAN, FSYNCS, "")                                  \
    X(COMMIT_MS, "commit_ms", MEAN, COMMITS, "")                               \
    X(RTT_MS, "rtt_ms", MEAN, PEER_RTTS, "")                                   \
    PERCENTILES(X, READ, "read", REQUESTS, READ_TYPES)                         \
    PERCENTILES(X, WRITE, "write", REQUESTS, WRITE_TYPES)                      \
    PERCENTILES(X, FSYNC, "fsync", FSYNCS, "")                                 \
    PERCENTILES(X, COMMIT, "commit", COMMITS, "")                              \
    PERCENTILES(X, RTT, "rtt", PEER_RTTS, "")                                  \
    X(CONNECTIONS, "connections", LEVEL, "chorad_client_connections", "")      \
    X(WATCHERS, "watchers", LEVEL, "etcd_debugging_mvcc_watcher_total", "")    \
    X(LEASES, "leases", LEVEL, "chorad_leases", "")                            \
    X(KEYS, "keys", LEVEL, "etcd_debugging_mvcc_keys_total", "")               \
    X(DB_SIZE, "db_size", LEVEL, "etcd_mvcc_db_total_size_in_bytes", "")       \
    X(DB_IN_USE, "db_in_use", LEVEL,                                           \
      "etcd_mvcc_db_total_size_in_use_in_bytes", "")                           \
    X(MEMORY, "memory", LEVEL, "", "")                                         \
    X(CPU, "cpu", RATE, "", "")                                                \
    X(LOOP, "loop", RATE, "chorad_loop_turn_seconds", "")

enum figure {
#define X(figure, name, kind, metric, part) FIGURE_##figure,
    FIGURES(X)
#undef X
        FIGURES_N
};

const char *figure_name(enum figure figure);

/* Reads the current totals of all FIGURES_N figures. Takes less than a millisecond.
 * Any thread. */
void figures_read(struct metric_total *totals);

/* Returns a figure's value between two readings, or NAN if it is unknown. Pure. */
double figure_value(enum figure figure, const struct metric_total *before,
                    const struct metric_total *now, double seconds);

#endif
