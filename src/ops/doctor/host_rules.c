/* Implements the rules for one member's disk, network, clock and limits. */
#include "internal.h"

#include <math.h>

/* etcd warns about clock drift at the same threshold. */
#define CLOCK_SKEW_MAX_S 1.0
#define DESCRIPTORS_WARNING 0.7
#define DESCRIPTORS_MIN 4096
#define MEMORY_WARNING 0.8
#define DROP_INS "/etc/systemd/system/chorad.service.d"

/* Checks the current state of the disk. The histogram that rule_fsync uses
 * covers the time since startup, so it hides a recent slowdown of a
 * long-running member. */
void rule_stall(struct diagnosis *d)
{
    const double *facts = d->member->facts;
    bool stalled = member_is_stalled(d, d->member);

    if (!diagnosis_knows(d, DOCTOR_DISK_STALL) ||
        !(stalled ||
          facts[DOCTOR_RECENT_SYNC] > member_election_timeout_s(d->member) / 4))
        return;
    diagnosis_report(
        d,
        (struct finding){
            stalled ? DOCTOR_CRITICAL : DOCTOR_WARNING,
            stalled
                ? diagnosis_format(
                      d, "A write to its disk has been stalled for %.1f s.",
                      facts[DOCTOR_DISK_STALL])
                : diagnosis_format(
                      d, "Its last two WAL syncs each took at least %.0f ms.",
                      1000 * facts[DOCTOR_RECENT_SYNC]),
            "Check the disk, and what else uses it, for example with dmesg and "
            "iostat. A restart does not help.",
            NULL});
}

/* Reports a latency above 1/ratio of the election timeout. The finding has no
 * command that raises the timeouts, because the histogram may show a fault that
 * has already ended. */
static void check_latency(struct diagnosis *d, enum doctor_fact fact,
                          double ratio, const char *what, const char *remedy)
{
    double latency_ms = 1000 * d->member->facts[fact];
    double timeout_ms = 1000 * member_election_timeout_s(d->member);
    bool is_over =
        fact == DOCTOR_FSYNC &&
        1000 * d->member->facts[DOCTOR_RECENT_SYNC] * ratio <= timeout_ms;

    if (!diagnosis_knows(d, fact) || latency_ms * ratio <= timeout_ms)
        return;
    diagnosis_report(
        d,
        (struct finding){
            latency_ms * 2 > timeout_ms && !is_over ? DOCTOR_CRITICAL
                                                    : DOCTOR_WARNING,
            diagnosis_format(d,
                             "Since startup, %s took more than %.0f ms. The "
                             "election timeout is %s%.0f ms.%s",
                             what, latency_ms,
                             isnan(d->member->facts[DOCTOR_ELECTION_TIMEOUT])
                                 ? "assumed to be "
                                 : "",
                             timeout_ms,
                             is_over ? " The latest syncs were fast." : ""),
            diagnosis_format(
                d,
                "%s If the latency cannot be reduced, raise "
                "--heartbeat-interval and --election-timeout on every member.",
                remedy),
            NULL});
}

void rule_fsync(struct diagnosis *d)
{
    check_latency(d, DOCTOR_FSYNC, 20, "over 1% of the WAL fsyncs",
                  "Move the WAL to a faster or dedicated disk.");
}

void rule_round_trip(struct diagnosis *d)
{
    if (d->cluster->member_count > 1)
        check_latency(
            d, DOCTOR_PEER_RTT, 10, "most round trips to a peer",
            "Check the network. The label To of "
            "etcd_network_peer_round_trip_time_seconds names the peer.");
}

/* Returns a lower bound on the difference between the two clocks. It is
 * negative if the clocks may agree. */
static double clock_gap_s(const struct doctor_member *a,
                          const struct doctor_member *b)
{
    return a->clock_min_s > b->clock_min_s ? a->clock_min_s - b->clock_max_s
                                           : b->clock_min_s - a->clock_max_s;
}

/* A slow response only widens the bounds on a clock's offset, so load cannot
 * cause a false finding. */
void rule_clock(struct diagnosis *d)
{
    size_t others = 0;
    size_t apart = 0;
    double gap_s = 0;

    if (!d->member->has_clock) {
        if (d->member->error.text[0] != '\0')
            diagnosis_fail(d, d->member->error.text);
        else
            diagnosis_skip(d, "the member did not report its time");
        return;
    }
    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *other = &d->cluster->members[i];

        if (other == d->member || !other->has_clock)
            continue;
        others++;
        if (clock_gap_s(d->member, other) > CLOCK_SKEW_MAX_S) {
            gap_s = clock_gap_s(d->member, other);
            apart++;
        }
    }
    if (2 * apart <= others)
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(d,
                                "Its clock differs from another member's by "
                                "at least %.1f s.",
                                gap_s),
               "Synchronize the host's clock, for example with \"timedatectl "
               "set-ntp true\". Certificates, tokens and the times in backups "
               "depend on it.",
               NULL});
}

/* A member updates its descriptor count only at startup and when its metrics
 * are scraped, so the connection count is used if it is higher. The drop-in
 * file's name starts with "zz-" so that it overrides other drop-in files, which
 * systemd applies in name order. */
void rule_descriptors(struct diagnosis *d)
{
    const double *facts = d->member->facts;
    double used = fmax(facts[DOCTOR_OPEN_FDS], facts[DOCTOR_CONNECTIONS]);
    double limit = facts[DOCTOR_MAX_FDS];
    double enough = fmax(4 * used, 4 * DESCRIPTORS_MIN);
    struct finding finding = {
        DOCTOR_WARNING,
        diagnosis_format(
            d, "The process uses %.0f file descriptors, and its limit is %.0f.",
            used, limit),
        diagnosis_format(d,
                         "Each client connection needs one. Raise the limit to "
                         "%.0f, and restart the member.",
                         enough),
        NULL};

    if (!diagnosis_knows(d, DOCTOR_MAX_FDS) ||
        !diagnosis_knows(d, DOCTOR_OPEN_FDS) ||
        (limit >= DESCRIPTORS_MIN && used <= DESCRIPTORS_WARNING * limit))
        return;
    diagnosis_report(
        d, remedy_restart(
               d, finding, set_of(d, d->member),
               diagnosis_format(
                   d,
                   "mkdir -p " DROP_INS
                   " && printf \"[Service]\\nLimitNOFILE=%.0f\\n\" > " DROP_INS
                   "/zz-descriptors.conf && systemctl daemon-reload",
                   enough)));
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
            diagnosis_format(
                d,
                "The process uses %s of anonymous memory, and its limit is %s.",
                diagnosis_size(d, used), diagnosis_size(d, limit)),
            "Add memory to the host or container, or raise MemoryMax of the "
            "service. The member reads the limit at startup.",
            NULL});
}

void rule_file_system(struct diagnosis *d)
{
    struct finding finding = {
        DOCTOR_CRITICAL,
        "The data or the WAL is on a network file system, where locks and "
        "memory maps are not reliable.",
        "Stop the member, move its directories to a local disk or block "
        "device, and set --data-dir and --wal-dir.",
        NULL};

    if (d->member->facts[DOCTOR_MEMORY_FS] > 0) {
        finding.severity = DOCTOR_WARNING;
        finding.problem =
            "The data or the WAL is on tmpfs or ramfs, so a reboot loses it.";
    } else if (!diagnosis_knows(d, DOCTOR_NETWORK_FS) ||
               d->member->facts[DOCTOR_NETWORK_FS] == 0) {
        return;
    }
    diagnosis_report(
        d, remedy_edit_settings(d, finding, set_of(d, d->member), NULL));
}

void rule_service(struct diagnosis *d)
{
    const double *facts = d->member->facts;
    bool is_masked = facts[DOCTOR_SERVICE_DISABLED] > 1;
    const char *script =
        is_masked ? "systemctl unmask chorad && systemctl enable chorad"
                  : "systemctl enable chorad";

    if (facts[DOCTOR_SERVICE_DISABLED] > 0)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_WARNING,
                   diagnosis_format(
                       d, "Its service is %s, so it does not start at boot.",
                       is_masked ? "masked" : "disabled"),
                   diagnosis_format(d, "Run \"%s\" on its host.", script),
                   remedy_on_hosts(d, set_of(d, d->member), script)});
    else if (facts[DOCTOR_PACKAGED] > 0)
        (void)diagnosis_knows_recent(d, DOCTOR_SERVICE_DISABLED,
                                     "whether it starts at boot");
}
