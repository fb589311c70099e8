/* Implements the rules that compare members: quorum, versions, hashes, alarms
 * and clocks. */
#include "internal.h"

#include <inttypes.h>

/* etcd logs a warning from the same difference on. */
#define CLOCK_SKEW_MAX_S 1.0

struct voters {
    size_t total;
    size_t reachable;
    size_t quorum;
};

static struct voters count_voters(const struct doctor_cluster *cluster)
{
    struct voters voters = {0};

    for (size_t i = 0; i < cluster->member_count; i++) {
        const struct doctor_member *member = &cluster->members[i];

        voters.total += !member->learner;
        voters.reachable += !member->learner && member->reachable;
    }
    voters.quorum = voters.total / 2 + 1;
    return voters;
}

static void check_member_responds(struct diagnosis *d, struct voters voters)
{
    const struct doctor_member *member = d->member;

    if (member->reachable)
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(d,
                                "The member does not respond (%s). %zu of %zu "
                                "voters respond, and the quorum is %zu.",
                                member->error.text, voters.reachable,
                                voters.total, voters.quorum),
               diagnosis_format(d,
                                "Start it on its host, or check the network. "
                                "If it is lost, remove it with \"etcdctl "
                                "member remove %" PRIx64 "\".",
                                member->id),
               "systemctl start chorad"});
}

/* A member that has a leader proves a quorum, even if the collector cannot
 * reach the others. */
void rule_quorum(struct diagnosis *d)
{
    const struct doctor_cluster *cluster = d->cluster;
    struct voters voters = count_voters(cluster);
    bool has_leader = false;

    for (size_t i = 0; i < cluster->member_count; i++)
        has_leader |= cluster->members[i].facts[DOCTOR_HAS_LEADER] > 0;
    if (!has_leader)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_CRITICAL,
                   diagnosis_format(d,
                                    "The cluster has no leader and cannot "
                                    "write. Voters that respond: %zu.",
                                    voters.reachable),
                   "Start the stopped members. If a majority is lost for good, "
                   "stop the survivors and begin the recovery on each of them.",
                   "chorad recover inspect --data-dir /var/lib/chorad"});
    for (size_t i = 0; i < cluster->member_count; i++) {
        d->member = &cluster->members[i];
        check_member_responds(d, voters);
        if (has_leader && d->member->facts[DOCTOR_HAS_LEADER] == 0)
            diagnosis_report(
                d, (struct finding){
                       DOCTOR_WARNING,
                       "The member has no leader, but other members have one.",
                       "Its log names the peers that it cannot reach. Check "
                       "their peer URLs and the firewall.",
                       "journalctl -u chorad -n 50"});
    }
}

void rule_tolerance(struct diagnosis *d)
{
    struct voters voters = count_voters(d->cluster);

    if (d->cluster->members_unknown) {
        diagnosis_skip(d, "the member list is not available");
        return;
    }
    if (voters.total >= 3 && voters.total % 2 == 1)
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(
                   d, "Voting members: %zu. Failures that they tolerate: %zu.",
                   voters.total,
                   voters.total > 0 ? voters.total - voters.quorum : 0),
               "Run three or five voting members. Add each as a learner, and "
               "promote it when it has caught up.",
               "etcdctl member add NAME --learner --peer-urls URL"});
}

void rule_versions(struct diagnosis *d)
{
    const struct doctor_member *first = NULL;

    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *member = &d->cluster->members[i];

        if (member->version.text[0] == '\0')
            continue;
        if (first == NULL)
            first = member;
        if (strcmp(first->version.text, member->version.text) == 0)
            continue;
        diagnosis_report(
            d,
            (struct finding){
                DOCTOR_WARNING,
                diagnosis_format(d, "%s runs %s, but %s runs %s.",
                                 diagnosis_name(d, first), first->version.text,
                                 diagnosis_name(d, member),
                                 member->version.text),
                "Finish the upgrade or migration, one member at a time.",
                "apt-get install ./chorad_*.deb && systemctl restart chorad"});
        return;
    }
    if (first == NULL)
        diagnosis_skip(d, "no member reported its version");
}

/* Hashes are comparable only if they cover the same revisions. */
static void check_member_hash(struct diagnosis *d)
{
    const struct doctor_member *member = d->member;
    size_t equal = 0;
    size_t comparable = 0;

    for (size_t i = 0; i < d->cluster->member_count; i++) {
        const struct doctor_member *other = &d->cluster->members[i];

        if (!other->has_hash ||
            other->compact_revision != member->compact_revision)
            continue;
        comparable++;
        equal += other->hash == member->hash;
    }
    if (comparable == 1)
        diagnosis_skip(d, "no other hash covers the same revisions");
    if (2 * equal > comparable)
        return;
    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_CRITICAL,
            diagnosis_format(d,
                             "Its hash at revision %" PRId64 " is %" PRIu32
                             ", which differs from %zu of %zu members.",
                             d->cluster->hash_revision, member->hash,
                             comparable - equal, comparable),
            "If a majority of the members agrees on another hash, replace "
            "this member. Otherwise, restore a backup.",
            diagnosis_format(d, "etcdctl member remove %" PRIx64, member->id)});
}

void rule_hashes(struct diagnosis *d)
{
    const struct doctor_cluster *cluster = d->cluster;

    for (size_t i = 0; i < cluster->member_count && cluster->member_count > 1;
         i++) {
        d->member = &cluster->members[i];
        if (d->member->has_hash)
            check_member_hash(d);
        else if (d->member->reachable)
            diagnosis_skip(d, cluster->no_hashes.text);
    }
}

void rule_alarms(struct diagnosis *d)
{
    if (d->cluster->members_unknown)
        diagnosis_skip(d, "the alarm list is not available");
    if (d->cluster->nospace_alarm)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_CRITICAL,
                   "The NOSPACE alarm is active, so the cluster accepts only "
                   "reads and deletes.",
                   "Delete keys and compact the history, or raise the quota. "
                   "Then defragment and disarm the alarm.",
                   "etcdctl defrag --cluster --command-timeout 10m && etcdctl "
                   "alarm disarm"});
    if (d->cluster->corrupt_alarm)
        diagnosis_report(
            d,
            (struct finding){
                DOCTOR_CRITICAL,
                "The CORRUPT alarm is active, so the cluster refuses writes.",
                "Replace the member that \"etcdctl alarm list\" names. Then "
                "disarm the alarm.",
                "etcdctl alarm disarm"});
}

/* The least by which the two clocks can differ; negative if they may agree. */
static double clock_gap_s(const struct doctor_member *a,
                          const struct doctor_member *b)
{
    return a->clock_min_s > b->clock_min_s ? a->clock_min_s - b->clock_max_s
                                           : b->clock_min_s - a->clock_max_s;
}

/* A slow response widens the bounds, so load cannot cause a finding. */
void rule_clock(struct diagnosis *d)
{
    size_t others = 0;
    size_t apart = 0;
    double gap_s = 0;

    if (!d->member->has_clock) {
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
               "Synchronize the host's clock. Certificates, tokens and the "
               "times in backups depend on it.",
               "timedatectl set-ntp true"});
}
