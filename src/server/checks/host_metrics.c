/* Registers the metrics that describe the release and the host. */
#include "host_metrics.h"

#include "chorad/base/file.h"
#include "chorad/base/file_system.h"
#include "chorad/base/metrics.h"
#include "chorad/base/usage.h"
#include "chorad/data_dir.h"

#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CGROUP_BYTES_MAX 16384

static double read_anonymous_memory(void *arg)
{
    (void)arg;
    return usage_memory().anonymous;
}

static void set_host_gauge(const char *name, const char *help, double value)
{
    metric_set(metric_gauge(name, help, NULL, 0), value);
}

static double read_disk_free(void *path)
{
    return file_system_space(path).free;
}

static double read_disk_size(void *path)
{
    return file_system_space(path).size;
}

static double read_free_inodes(void *path)
{
    return file_system_space(path).free_inodes;
}

/* Skips network file systems, because statfs can hang there and it runs under
 * the metric registry's lock. */
static void open_disk_metrics(const char *directory, char *path)
{
    const struct metric_label label = {"directory", directory};

    if (file_system_is_network(path))
        return;
    metric_read(METRIC_GAUGE, "chorad_disk_free_bytes",
                "Free space on the file system of the directory.", &label, 1,
                (struct metric_source){read_disk_free, path});
    metric_read(
        METRIC_GAUGE, "chorad_disk_size_bytes",
        "Size of the file system of the directory; 0 if the directory is gone.",
        &label, 1, (struct metric_source){read_disk_size, path});
    metric_read(METRIC_GAUGE, "chorad_disk_free_inodes",
                "Free inodes on the file system of the directory.", &label, 1,
                (struct metric_source){read_free_inodes, path});
}

bool host_is_packaged_service(const struct config *config)
{
    const char *state = getenv("STATE_DIRECTORY");
    struct buf arguments = {0};
    bool packaged =
        state != NULL && strcmp(state, "/var/lib/chorad") == 0 &&
        config->config_file[0] == '\0' &&
        file_read("/proc/self/cmdline", PATH_MAX, &arguments, NULL) == 0 &&
        arguments.len > 0 &&
        strnlen((char *)arguments.data, arguments.len) + 1 == arguments.len;

    buf_close(&arguments);
    return packaged;
}

/* Returns whether the system's systemd runs this process as chorad.service. A
 * container can see the host's cgroup, but not its /run/systemd/system. */
static bool runs_as_chorad_service(void)
{
    struct buf groups = {0};
    bool runs =
        file_exists("/run/systemd/system") &&
        file_read("/proc/self/cgroup", CGROUP_BYTES_MAX, &groups, NULL) == 0;

    buf_append(&groups, "", 1);
    runs = runs && strstr((char *)groups.data, "/chorad.service\n") != NULL &&
           strstr((char *)groups.data, "/user@") == NULL;
    buf_close(&groups);
    return runs;
}

/* Returns 2 if this member's unit is masked, 1 if it is not enabled, and
 * otherwise 0. A unit is enabled if "systemctl enable" or a distribution has
 * created a link to it. The usual link is tried first, because that needs no
 * directory scan. */
static double read_service_disabled(void *is_service)
{
    static const char *const patterns[] = {
        "/etc/systemd/system/multi-user.target.wants/chorad.service",
        ("/{etc,lib,usr/lib,usr/local/lib}/systemd/system/"
         "*.{wants,requires,upholds}/chorad.service"),
        "/run/systemd/generator*/*.{wants,requires}/chorad.service"};
    bool disabled = *(bool *)is_service;

    if (disabled &&
        file_is_same("/etc/systemd/system/chorad.service", "/dev/null"))
        return 2;
    for (size_t i = 0; disabled && i < sizeof(patterns) / sizeof(*patterns);
         i++) {
        glob_t links = {0};

        disabled = glob(patterns[i], GLOB_BRACE, NULL, &links) == GLOB_NOMATCH;
        globfree(&links);
    }
    return disabled;
}

struct metric *host_metrics_restart_gauge(const char *cause)
{
    return metric_gauge(
        "chorad_restart_would_fail",
        "1 if the member could not start with these files as they are now.",
        &(struct metric_label){"cause", cause}, 1);
}

void host_metrics_describe(struct metric **current, const char *kind,
                           const char *text)
{
    const struct metric_label labels[] = {{"kind", kind}, {"text", text}};
    struct metric *next = NULL;

    if (text != NULL) {
        next = metric_gauge("chorad_problem_info",
                            "1 while the host has the problem in the labels.",
                            labels, 2);
        metric_set(next, 1);
    }
    if (*current != NULL && *current != next)
        metric_set(*current, 0);
    *current = next;
}

void host_metrics_open(const struct config *config)
{
    const struct metric_label version = {"version", CHORAD_VERSION};
    static struct data_path data;
    static struct data_path wal;
    static bool is_service;

    is_service = runs_as_chorad_service();
    data = data_path(config->data_dir, DATA_MEMBER);
    wal = data_wal_path(config->data_dir, config->wal_dir);

    metric_set(metric_gauge("chorad_build_info",
                            "Always 1; the label is the chorad release.",
                            &version, 1),
               1);
    set_host_gauge("chorad_election_timeout_seconds",
                   "The value of --election-timeout.",
                   (double)config->flags.election_ms / 1000);
    set_host_gauge("chorad_memory_limit_bytes",
                   "The smaller of the RAM and the cgroup's limit, at startup.",
                   usage_memory_limit("/proc/self"));
    set_host_gauge("chorad_network_file_system",
                   "1 if the data or the WAL is on a network file system.",
                   file_system_is_network(config->data_dir) ||
                       file_system_is_network(config->wal_dir));
    set_host_gauge("chorad_packaged_service",
                   "1 if the package's systemd unit runs this member, and all "
                   "its settings are variables.",
                   host_is_packaged_service(config));
    metric_read(METRIC_GAUGE, "chorad_service_disabled",
                "1 if this member runs as chorad.service, and that unit is not "
                "enabled; 2 if it is masked.",
                NULL, 0,
                (struct metric_source){read_service_disabled, &is_service});
    set_host_gauge("chorad_memory_file_system",
                   "1 if the data or the WAL is on tmpfs or ramfs.",
                   file_system_is_memory(data.text) ||
                       file_system_is_memory(wal.text));
    open_disk_metrics("data", data.text);
    open_disk_metrics("wal", wal.text);
    metric_read(METRIC_GAUGE, "chorad_memory_anonymous_bytes",
                "Resident memory that is not backed by a file.", NULL, 0,
                (struct metric_source){.read = read_anonymous_memory});
}
