/* Registers the metrics that describe the release, the settings and the host. */
#include "host_metrics.h"

#include "chorad/base/file_system.h"
#include "chorad/base/metrics.h"
#include "chorad/base/usage.h"

static double read_anonymous_memory(void *arg)
{
    (void)arg;
    return usage_memory().anonymous;
}

static void set_host_gauge(const char *name, const char *help, double value)
{
    metric_set(metric_gauge(name, help, NULL, 0), value);
}

void host_metrics_open(const struct config *config)
{
    const struct metric_label version = {"version", CHORAD_VERSION};

    metric_set(metric_gauge("chorad_build_info",
                            "Always 1; the label is the chorad release.",
                            &version, 1),
               1);
    set_host_gauge("chorad_election_timeout_seconds",
                   "The value of --election-timeout.",
                   (double)config->election_timeout_ms / 1000);
    set_host_gauge("chorad_memory_limit_bytes",
                   "The smaller of the RAM and the cgroup's limit, at startup.",
                   usage_memory_limit("/proc/self"));
    set_host_gauge("chorad_network_file_system",
                   "1 if the data or the WAL is on a network file system.",
                   file_system_is_network(config->data_dir) ||
                       file_system_is_network(config->wal_dir));
    metric_read(METRIC_GAUGE, "chorad_memory_anonymous_bytes",
                "Resident memory that is not backed by a file.", NULL, 0,
                (struct metric_source){.read = read_anonymous_memory});
}
