/* Implements the rules for one member's database, disk, network and limits. */
#include "internal.h"

#include <math.h>

#define QUOTA_WARNING 0.8
#define QUOTA_CRITICAL 0.95
#define FRAGMENTATION_MIN_BYTES 100e6
#define DESCRIPTORS_WARNING 0.7
#define DESCRIPTORS_MIN 4096
#define MEMORY_WARNING 0.8

void rule_integrity(struct diagnosis *d)
{
    const struct doctor_cluster *cluster = d->cluster;

    if (cluster->damage.text[0] == '\0') {
        if (cluster->unverified.text[0] != '\0')
            diagnosis_skip(d, cluster->unverified.text);
        return;
    }
    diagnosis_report(
        d, (struct finding){
               DOCTOR_CRITICAL,
               diagnosis_format(d, "The data is damaged: %s.",
                                cluster->damage.text),
               "List all damage and check the disk. Then replace the member, "
               "or restore a backup.",
               diagnosis_format(d, "chorad check --data-dir %s",
                                diagnosis_shell_word(d, &cluster->data_dir))});
}

static const char *defrag_command(struct diagnosis *d)
{
    if (d->cluster->offline)
        return diagnosis_format(d, "chorad defrag --data-dir %s",
                                diagnosis_shell_word(d, &d->cluster->data_dir));
    return diagnosis_format(
        d, "ETCDCTL_ENDPOINTS=%s etcdctl defrag --command-timeout 10m",
        diagnosis_shell_word(d, &d->member->endpoint));
}

void rule_quota(struct diagnosis *d)
{
    const double *facts = d->member->facts;
    double quota = facts[DOCTOR_QUOTA];
    double size = facts[DOCTOR_DB_SIZE];
    bool defrag_helps = facts[DOCTOR_DB_IN_USE] < QUOTA_WARNING * quota;

    if (!diagnosis_knows(d, DOCTOR_QUOTA) ||
        !diagnosis_knows(d, DOCTOR_DB_SIZE) || quota <= 0 ||
        size <= QUOTA_WARNING * quota)
        return;
    diagnosis_report(
        d, (struct finding){
               size > QUOTA_CRITICAL * quota ? DOCTOR_CRITICAL : DOCTOR_WARNING,
               diagnosis_format(
                   d, "The database takes %s, which is %.0f%% of the %s quota.",
                   diagnosis_size(d, size), 100 * size / quota,
                   diagnosis_size(d, quota)),
               defrag_helps ? "Defragment the member to return its free pages."
                            : "Compact the history and defragment, or raise "
                              "the quota on every member.",
               defrag_helps
                   ? defrag_command(d)
                   : diagnosis_format(
                         d, "echo ETCD_QUOTA_BACKEND_BYTES=%.0f" THEN_RESTART,
                         2 * (size > quota ? size : quota))});
}

void rule_fragmentation(struct diagnosis *d)
{
    double size = d->member->facts[DOCTOR_DB_SIZE];
    double unused = size - d->member->facts[DOCTOR_DB_IN_USE];

    if (!diagnosis_knows(d, DOCTOR_DB_SIZE) ||
        !diagnosis_knows(d, DOCTOR_DB_IN_USE) ||
        unused < FRAGMENTATION_MIN_BYTES || unused < size / 2)
        return;
    diagnosis_report(
        d,
        (struct finding){DOCTOR_WARNING,
                         diagnosis_format(d, "%s of the %s database is unused.",
                                          diagnosis_size(d, unused),
                                          diagnosis_size(d, size)),
                         "Defragment the member, or set --auto-defrag.",
                         defrag_command(d)});
}

/* etcd does not export its election timeout, so its default is assumed. */
static double election_timeout_s(const struct doctor_member *member)
{
    double timeout_s = member->facts[DOCTOR_ELECTION_TIMEOUT];

    return timeout_s > 0 ? timeout_s : 1;
}

/* Reports a latency above 1/ratio of the election timeout. */
static void check_latency(struct diagnosis *d, enum doctor_fact fact,
                          double ratio, const char *what, const char *remedy)
{
    double latency_ms = 1000 * d->member->facts[fact];
    double timeout_ms = 1000 * election_timeout_s(d->member);
    /* The true latency is below the next bucket bound, which is twice as high. */
    double enough_ms = fmin(ceil(2 * latency_ms * ratio / 1000) * 1000, 50000);

    if (!diagnosis_knows(d, fact) || latency_ms * ratio <= timeout_ms)
        return;
    diagnosis_report(
        d, (struct finding){
               latency_ms * 2 > timeout_ms ? DOCTOR_CRITICAL : DOCTOR_WARNING,
               diagnosis_format(
                   d,
                   "Since startup, %s took more than %.0f ms. The election "
                   "timeout is %s%.0f ms.",
                   what, latency_ms,
                   isnan(d->member->facts[DOCTOR_ELECTION_TIMEOUT])
                       ? "assumed to be "
                       : "",
                   timeout_ms),
               remedy,
               diagnosis_format(d,
                                "printf '%%s\\n' ETCD_HEARTBEAT_INTERVAL=%.0f "
                                "ETCD_ELECTION_TIMEOUT=%.0f" THEN_RESTART,
                                enough_ms / 10, enough_ms)});
}

void rule_fsync(struct diagnosis *d)
{
    check_latency(d, DOCTOR_FSYNC, 20, "over 1% of the WAL fsyncs",
                  "Move the WAL to a faster or dedicated disk with --wal-dir. "
                  "Until then, raise the timeouts on every member.");
}

void rule_round_trip(struct diagnosis *d)
{
    if (d->cluster->member_count > 1)
        check_latency(d, DOCTOR_PEER_RTT, 10, "most round trips to a peer",
                      "Move the members closer together, or raise the timeouts "
                      "on every member.");
}

/* The count of descriptors is only as recent as the last scrape. */
void rule_descriptors(struct diagnosis *d)
{
    const double *facts = d->member->facts;
    double used = fmax(facts[DOCTOR_OPEN_FDS], facts[DOCTOR_CONNECTIONS]);
    double limit = facts[DOCTOR_MAX_FDS];

    if (!diagnosis_knows(d, DOCTOR_MAX_FDS) ||
        !diagnosis_knows(d, DOCTOR_OPEN_FDS) ||
        (limit >= DESCRIPTORS_MIN && used <= DESCRIPTORS_WARNING * limit))
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(d,
                                "The process uses %.0f file descriptors, and "
                                "its limit is %.0f.",
                                used, limit),
               diagnosis_format(d,
                                "Each client connection needs one. Set "
                                "LimitNOFILE=%.0f in the service.",
                                fmax(4 * used, 65536)),
               "systemctl edit chorad && systemctl restart chorad"});
}

void rule_memory(struct diagnosis *d)
{
    double used = d->member->facts[DOCTOR_MEMORY];
    double limit = d->member->facts[DOCTOR_MEMORY_LIMIT];

    if (!diagnosis_knows(d, DOCTOR_MEMORY_LIMIT) ||
        !diagnosis_knows(d, DOCTOR_MEMORY) || used <= MEMORY_WARNING * limit)
        return;
    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_WARNING,
            diagnosis_format(d,
                             "The process uses %s of anonymous memory, and "
                             "its limit is %s.",
                             diagnosis_size(d, used), diagnosis_size(d, limit)),
            "Add memory to the host or container, or raise the limit of the "
            "service.",
            diagnosis_format(d, "systemctl set-property chorad MemoryMax=%.0f",
                             2 * limit)});
}

void rule_file_system(struct diagnosis *d)
{
    if (!diagnosis_knows(d, DOCTOR_NETWORK_FS) ||
        d->member->facts[DOCTOR_NETWORK_FS] == 0)
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_CRITICAL,
               "The data or the WAL is on a network file system, where locks "
               "and memory maps are not reliable.",
               "Stop the member, copy its directories to a local disk or block "
               "device, and set --data-dir and --wal-dir.",
               "systemctl stop chorad && cp -a DATA_DIR LOCAL_DIR"});
}
