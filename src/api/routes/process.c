/* Exports the kernel's statistics for this process, as the process_* metrics of
 * Prometheus's Go client and the os_fd_* metrics of etcd. */
#include "process.h"
#include "chorad/base/descriptor_shares.h"
#include "chorad/base/dir_list.h"
#include "chorad/base/metrics.h"
#include "chorad/base/usage.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

/* process_read stops at this many bytes. */
#define READ_MAX ((size_t)4 << 20)

/* Reads until end of file, because /proc files do not report their size. */
void process_read(const char *path, struct buf *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n = 0;

    if (fd >= 0) {
        do {
            n = read(fd, buf_reserve(out, 4096), 4096);
            if (n > 0)
                out->len += (size_t)n;
        } while (n > 0 && out->len < READ_MAX);
        close(fd);
    }
    buf_append(out, "", 1);
}

static uint64_t limit_of(__rlimit_resource_t resource)
{
    struct rlimit limit;

    return getrlimit(resource, &limit) == 0 ? limit.rlim_cur : 0;
}

/* ---- reading /proc ---- */

/* Since Linux 6.2, the size of /proc/self/fd is the number of open descriptors.
 * Older kernels report 0, so the entries must be counted. */
static double open_fds(void)
{
    struct stat st;
    struct dir_list list;
    double n;

    if (stat("/proc/self/fd", &st) == 0 && st.st_size > 0)
        return (double)st.st_size;
    if (dir_list_read(&list, "/proc/self/fd", NULL) < 0)
        return 0;
    n = (double)list.count - 1; /* exclude the listing's own descriptor */
    dir_list_close(&list);
    return n;
}

/* Returns the process's start time in Unix seconds: the boot time plus its
 * start time in clock ticks since boot. */
static double start_time(void)
{
    struct buf stat = {0};
    struct buf self = {0};
    const char *boot;
    const char *at;
    double time = 0;

    process_read("/proc/stat", &stat);
    process_read("/proc/self/stat", &self);
    boot = strstr((char *)stat.data, "\nbtime ");
    /* The start time is field 22. Field 2, the name, may contain spaces, so
     * count from its closing parenthesis. */
    at = strrchr((char *)self.data, ')');
    for (int field = 2; at != NULL && field < 22; field++)
        at = strchr(at + 1, ' ');
    if (boot != NULL && at != NULL)
        time = strtod(boot + 7, NULL) +
               strtod(at, NULL) / (double)sysconf(_SC_CLK_TCK);
    buf_close(&stat);
    buf_close(&self);
    return time;
}

/* Returns the value for `name` from the pair of lines "IpExt: names..." and
 * "IpExt: values...", or 0. */
static double net_value(const char *text, const char *name)
{
    const char *names = strstr(text, "IpExt: ");
    const char *values = names != NULL ? strstr(names + 1, "\nIpExt: ") : NULL;
    size_t len = strlen(name);

    if (values == NULL)
        return 0;
    for (values++; names != NULL && values != NULL;) {
        names = strpbrk(names, " \n");
        values = strpbrk(values, " \n");
        if (names == NULL || values == NULL || *names == '\n')
            return 0;
        if (strncmp(++names, name, len) == 0 &&
            strchr(" \n", names[len]) != NULL)
            return strtod(++values, NULL);
        values++;
    }
    return 0;
}

/* ---- metrics ---- */

enum value {
    CPU,
    MAX_FDS,
    NET_IN,
    NET_OUT,
    OPEN_FDS,
    RESIDENT,
    START,
    VIRTUAL,
    VIRTUAL_MAX,
    FD_LIMIT,
    FD_USED,
    VALUES
};

static const struct {
    enum metric_type type;
    const char *name;
    const char *help;
} value_metrics[VALUES] = {
    [CPU] = {METRIC_COUNTER, "process_cpu_seconds_total",
             "User and system CPU time, in seconds."},
    [MAX_FDS] = {METRIC_GAUGE, "process_max_fds",
                 "Limit on open file descriptors."},
    [NET_IN] = {METRIC_COUNTER, "process_network_receive_bytes_total",
                "Bytes received in the process's network namespace."},
    [NET_OUT] = {METRIC_COUNTER, "process_network_transmit_bytes_total",
                 "Bytes sent in the process's network namespace."},
    [OPEN_FDS] = {METRIC_GAUGE, "process_open_fds",
                  "Number of open file descriptors."},
    [RESIDENT] = {METRIC_GAUGE, "process_resident_memory_bytes",
                  "Resident memory, in bytes."},
    [START] = {METRIC_GAUGE, "process_start_time_seconds",
               "Start time of the process, in seconds since the Unix epoch."},
    [VIRTUAL] = {METRIC_GAUGE, "process_virtual_memory_bytes",
                 "Virtual memory in use, in bytes."},
    [VIRTUAL_MAX] = {METRIC_GAUGE, "process_virtual_memory_max_bytes",
                     "Limit on virtual memory, in bytes."},
    [FD_LIMIT] = {METRIC_GAUGE, "os_fd_limit",
                  "Limit on open file descriptors."},
    [FD_USED] = {METRIC_GAUGE, "os_fd_used",
                 "Number of open file descriptors."},
};

static struct metric *values[VALUES];

void process_metrics_open(void)
{
    for (int i = 0; i < VALUES; i++) {
        values[i] = value_metrics[i].type == METRIC_COUNTER
                        ? metric_counter(value_metrics[i].name,
                                         value_metrics[i].help, NULL, 0)
                        : metric_gauge(value_metrics[i].name,
                                       value_metrics[i].help, NULL, 0);
    }
    metric_set(values[START], start_time());
    process_metrics_update();
}

static void update_memory(void)
{
    struct usage_memory memory = usage_memory();

    metric_set(values[VIRTUAL], memory.address_space);
    metric_set(values[RESIDENT], memory.resident);
    metric_set(values[VIRTUAL_MAX], (double)limit_of(RLIMIT_AS));
}

static void update_network(void)
{
    struct buf netstat = {0};

    process_read("/proc/self/net/netstat", &netstat);
    metric_set(values[NET_IN], net_value((char *)netstat.data, "InOctets"));
    metric_set(values[NET_OUT], net_value((char *)netstat.data, "OutOctets"));
    buf_close(&netstat);
}

void process_metrics_update(void)
{
    double fds = open_fds();
    double limit = (double)descriptor_limit();

    metric_set(values[CPU], usage_cpu_seconds());
    metric_set(values[OPEN_FDS], fds);
    metric_set(values[FD_USED], fds);
    metric_set(values[MAX_FDS], limit);
    metric_set(values[FD_LIMIT], limit);
    update_memory();
    update_network();
}
