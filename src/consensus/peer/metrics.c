/* Registers the peer metrics. The etcd_network_* ones have etcd's names, labels
 * and buckets, so that existing dashboards keep working. */
#include "internal.h"

#include <inttypes.h>
#include <stdio.h>

struct id_text {
    char text[17];
};

/* Formats an id as a label value. Non-members share "unknown", because they can
 * claim any id, and each id would create a permanent series. */
static struct id_text id_text(uint64_t id)
{
    struct id_text t;

    if (id == RAFT_NONE)
        (void)snprintf(t.text, sizeof(t.text), "unknown");
    else
        (void)snprintf(t.text, sizeof(t.text), "%" PRIx64, id);
    return t;
}

static struct metric *counter(const char *name, const char *help,
                              const char *label, uint64_t id)
{
    struct id_text text = id_text(id);
    struct metric_label labels[] = {{label, text.text}};

    return metric_counter(name, help, labels, 1);
}

void metrics_of_peer(struct peer_metrics *m, uint64_t local, uint64_t id)
{
    struct id_text from = id_text(local);
    struct id_text to = id_text(id);
    struct metric_label both[] = {{"Local", from.text}, {"Remote", to.text}};
    struct metric_label one[] = {{"To", to.text}};

    m->active =
        metric_gauge("etcd_network_active_peers",
                     "The current number of active peer connections.", both, 2);
    m->streams = metric_gauge(
        "chorad_peer_dialed_streams",
        "Open streams that this member has dialed at the peer's URL.", one, 1);
    m->disconnected =
        metric_counter("etcd_network_disconnected_peers_total",
                       "The total number of disconnected peers.", both, 2);
    m->sent_bytes =
        counter("etcd_network_peer_sent_bytes_total",
                "The total number of bytes sent to peers.", "To", id);
    m->received_bytes = counter("etcd_network_peer_received_bytes_total",
                                "The total number of bytes received from "
                                "peers.",
                                "From", id);
    m->sent_failures =
        counter("etcd_network_peer_sent_failures_total",
                "The total number of send failures to peers.", "To", id);
    m->received_failures = counter("etcd_network_peer_received_failures_total",
                                   "The total number of receive failures "
                                   "from peers.",
                                   "From", id);
    m->round_trip =
        metric_histogram_exp("etcd_network_peer_round_trip_time_seconds",
                             "Round-trip time between peers, in seconds.",
                             (struct metric_steps){0.0001, 2, 16}, one, 1);
}

void metrics_of_sending(struct snapshot_metrics *m, uint64_t to)
{
    struct id_text text = id_text(to);
    struct metric_label labels[] = {{"To", text.text}};

    m->inflight = metric_gauge("etcd_network_snapshot_send_inflights_total",
                               "Number of snapshots being sent.", labels, 1);
    m->success =
        metric_counter("etcd_network_snapshot_send_success",
                       "Number of snapshots sent successfully.", labels, 1);
    m->failures =
        metric_counter("etcd_network_snapshot_send_failures",
                       "Number of snapshots that failed to send.", labels, 1);
    m->seconds = metric_histogram_exp(
        "etcd_network_snapshot_send_total_duration_seconds",
        "Time to send a snapshot, in seconds.",
        (struct metric_steps){0.1, 2, 10}, labels, 1);
}

void metrics_of_receiving(struct snapshot_metrics *m, uint64_t from)
{
    struct id_text text = id_text(from);
    struct metric_label labels[] = {{"From", text.text}};

    m->inflight =
        metric_gauge("etcd_network_snapshot_receive_inflights_total",
                     "Number of snapshots being received.", labels, 1);
    m->success =
        metric_counter("etcd_network_snapshot_receive_success",
                       "Number of snapshots received successfully.", labels, 1);
    m->failures = metric_counter(
        "etcd_network_snapshot_receive_failures",
        "Number of snapshots that failed to be received.", labels, 1);
    m->seconds = metric_histogram_exp(
        "etcd_network_snapshot_receive_total_duration_seconds",
        "Time to receive a snapshot, in seconds.",
        (struct metric_steps){0.1, 2, 10}, labels, 1);
}

struct saving_metrics metrics_of_saving(void)
{
    return (struct saving_metrics){
        .sync =
            metric_histogram_exp("etcd_snap_db_fsync_duration_seconds",
                                 "Time that saving a received database waited "
                                 "for the disk, in seconds.",
                                 (struct metric_steps){0.001, 2, 14}, NULL, 0),
        .total = metric_histogram_exp(
            "etcd_snap_db_save_total_duration_seconds",
            "Time to save a received database, in seconds.",
            (struct metric_steps){0.1, 2, 10}, NULL, 0),
    };
}
