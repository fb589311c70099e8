/* Reports the progress of a repair: as metrics, and to the other members' consoles. */
#include "progress.h"

#include "chorad/base/metrics.h"

static struct metric *in_progress;
/* The console reads these two metrics from the shard threads. `size` is set
 * last, so `fetched` is valid once `size` is not NULL. */
static struct metric *_Atomic fetched;
static struct metric *_Atomic size;

void repair_progress_reset(bool repairing)
{
    in_progress = metric_gauge(
        "chorad_store_repair_in_progress",
        "1 while this member is repairing its store, 0 otherwise.", NULL, 0);
    fetched = metric_gauge(
        "chorad_store_repair_fetched_bytes",
        "Bytes of the database that the current repair has received.", NULL, 0);
    size = metric_gauge(
        "chorad_store_repair_size_bytes",
        "Size of the database that the current repair is receiving, or 0.",
        NULL, 0);
    metric_set(in_progress, repairing);
    metric_set(fetched, 0);
    metric_set(size, 0);
}

const char *repair_progress_begin(void *arg, const struct raft_message *message)
{
    (void)arg;
    metric_set(fetched, 0);
    metric_set(size,
               snapshotter_is_for_repair(message) ? (double)message->index : 0);
    return NULL;
}

void repair_progress_update(void *arg, uint64_t bytes)
{
    (void)arg;
    metric_set(fetched, (double)bytes);
}

bool repair_progress_percent(unsigned *percent)
{
    double total = size != NULL ? metric_value(size) : 0;
    double done;

    *percent = 0;
    if (total <= 0)
        return false;
    done = metric_value(fetched);
    *percent = done < total ? (unsigned)(100 * done / total) : 100;
    return true;
}

void repair_progress_serve(void *arg, struct peers_request *request,
                           const struct peers_query *query)
{
    struct member_status status = {.release = CHORAD_VERSION,
                                   .role = "repairing",
                                   .features = MEMBER_STATUS_FEATURES,
                                   .repairing = true};
    struct buf json = {0};
    unsigned percent;

    (void)arg;
    (void)query;
    (void)repair_progress_percent(&percent);
    status.repair_percent = percent;
    member_status_encode(&status, &json);
    peers_respond(request, 200, "application/json",
                  bytes_of(json.data, json.len));
    buf_close(&json);
}
