/* Implements the rules for the quorum, the number of voters and members that lag. */
#include "internal.h"

#include <inttypes.h>
#include <string.h>

static size_t quorum_of(member_set voters)
{
    return set_count(voters) / 2 + 1;
}

/* Either side may have refused the other's certificate. */
static bool has_untrusted_certificate(const struct doctor_member *member)
{
    return strstr(member->error.text, "certificate verify failed") != NULL ||
           strstr(member->error.text, "alert unknown ca") != NULL;
}

/* A member is known to be running if it shows a certificate, or if another member is connected
 * to it. */
static bool seems_running(const struct diagnosis *d,
                          const struct doctor_member *member)
{
    bool running = member->reachable || member_recovers(d, member) ||
                   has_untrusted_certificate(member);

    for (size_t i = 0; i < d->cluster->member_count; i++)
        running |= doctor_is_connected(&d->cluster->members[i], member);
    return running;
}

static bool seems_stopped(const struct diagnosis *d,
                          const struct doctor_member *member)
{
    return !seems_running(d, member) && !member_never_started(d, member);
}

static const char *advise_on_lost_host(struct diagnosis *d)
{
    if (doctor_is_managed(d->cluster))
        return diagnosis_format(d, "If its host is lost, replace it.%s%s",
                                remedy_how_to_replace(d, d->member),
                                remedy_how_to_move(d));
    return remedy_in_compose(
        d,
        diagnosis_format(d,
                         "If its host is lost, replace it, beginning with "
                         "\"etcdctl member remove %" PRIx64 "\".",
                         d->member->id),
        COMPOSE_START);
}

static bool is_stopped_here(const struct diagnosis *d,
                            const struct doctor_member *member)
{
    return member->is_local && d->cluster->host.is_stopped &&
           !seems_running(d, member);
}

/* Starting it would not help. */
static bool has_known_obstacle(const struct diagnosis *d,
                               const struct doctor_member *member)
{
    return is_stopped_here(d, member) && d->cluster->host.obstacle != NULL;
}

/* Replaces what a finding guesses about an absent member with the facts from its host. */
static struct finding describe_stopped_here(struct diagnosis *d,
                                            struct finding finding)
{
    const struct doctor_host *host = &d->cluster->host;
    member_set voters = set_where(d, member_votes);
    const char *others =
        diagnosis_format(d, "%zu of %zu voters respond, and the quorum is %zu.",
                         set_count(voters & set_where(d, member_responds)),
                         set_count(voters), quorum_of(voters));

    if (set_where(d, member_responds) == 0) {
        finding.severity = DOCTOR_CRITICAL;
        others = diagnosis_format(d, "No other member could be examined (%s).",
                                  d->member->error.text);
        if (d->member->error.text[0] == '\0')
            others = "It has no known peers.";
    } else if (d->cluster->members_unknown) {
        others = "The others do not serve their member list.";
    }
    finding.problem =
        diagnosis_format(d, "The member of this host is not running. %s%s%s",
                         host->obstacle != NULL ? host->obstacle : "",
                         host->obstacle != NULL ? " " : "", others);
    finding.remedy = host->remedy;
    finding.command = host->command;
    return finding;
}

static void report_removed_host(struct diagnosis *d)
{
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               "The member of this host is not running, and the cluster no "
               "longer lists it.",
               "If the host is retired, erase its cluster directory, which has "
               "the CA keys. Otherwise erase its member, and run " HOW_TO_JOIN(
                   "NAME") " on a voter.",
               NULL});
}

static const char untrusted_advice[] =
    "It is running, but it and this host do not accept each other's "
    "certificates. Compare their clocks and their CA files. If either "
    "host was left behind in a rotation of the CAs, run \"chorad "
    "cluster rotate-ca switch --force\" and then \"finish\" on that "
    "host. If it never got the new CAs, give them to it with \"start\" "
    "and \"accept\", or replace it.";

static const char *advise_on_silence(struct diagnosis *d)
{
    return diagnosis_format(
        d,
        "The connection timed out instead of being refused, so the member "
        "hangs, or its host or the network is down. If you can reach its "
        "host, %s. If it hangs, kill it and start it again. %s",
        doctor_is_managed(d->cluster)
            ? "run \"chorad doctor\" there"
            : "read its server log, and check its disk and its process",
        advise_on_lost_host(d));
}

/* A membership change needs a quorum, so removal is advised only with a leader. */
static void report_absent_member(struct diagnosis *d, bool has_leader)
{
    const struct doctor_member *member = d->member;
    member_set voters = set_where(d, member_votes);
    struct finding finding = {
        DOCTOR_WARNING,
        diagnosis_format(d,
                         "The member does not respond (%s). %zu of %zu voters "
                         "respond, and the quorum is %zu.",
                         member->error.text,
                         set_count(voters & set_where(d, member_responds)),
                         set_count(voters), quorum_of(voters)),
        "Start it on its host. If it is running, check the network and whether "
        "it hangs.",
        NULL};

    if (is_stopped_here(d, member)) {
        finding = describe_stopped_here(d, finding);
    } else if (set_linked(d, member, LINK_UP) != 0) {
        finding.remedy = "It is running, because other members are connected "
                         "to it. Check its --advertise-client-urls, its "
                         "certificate, the firewall and its server log.";
    } else if (has_untrusted_certificate(member)) {
        finding.remedy = untrusted_advice;
    } else if (seems_running(d, member)) {
        finding.remedy = diagnosis_format(
            d,
            "It is running and connects to other members, but none can connect "
            "to it. Open the port of its peer URL %s in the firewall.%s",
            member->peer_urls.text, remedy_how_to_move(d));
    } else if (member->is_local && d->cluster->host.settings_file != NULL) {
        finding.remedy =
            "A process on this host has its database open, so it is starting "
            "or it hangs. "
            "Read its server log, and check its disk and whether the process "
            "is stopped. If it hangs, kill it and start it again.";
    } else if (has_leader && member_never_started(d, member)) {
        finding.remedy = diagnosis_format(
            d,
            "It was added, but has not joined. If it was never started, start "
            "it. If it is running, open the port of its peer URL %s, and those "
            "of the others. If it was added by mistake, remove it.",
            member->peer_urls.text);
        finding.command = remedy_remove_member(d, voters);
    } else if (has_leader && member_is_silent(d, member)) {
        finding.remedy = advise_on_silence(d);
    } else if (has_leader) {
        finding.remedy = diagnosis_format(
            d, "%s If it does not start, %s the reason. %s", finding.remedy,
            doctor_is_managed(d->cluster) ? "\"chorad doctor\" there gives"
                                          : "its last log line gives",
            advise_on_lost_host(d));
        finding.command =
            remedy_on_hosts(d, set_of(d, member), "systemctl start chorad");
    }
    diagnosis_report(d, finding);
}

/* A member that has a leader is taken as proof of a quorum, even if the doctor
 * cannot reach the other members. rule_peers reports a member that is cut off. */
void rule_quorum(struct diagnosis *d)
{
    bool has_leader = set_where(d, member_has_leader) != 0;
    member_set rest =
        set_where(d, member_exists) & ~set_where(d, member_recovers);

    if (set_where(d, member_responds) == 0)
        diagnosis_fail(
            d, "no endpoint serves requests; pass all members in --endpoints");
    else if (!has_leader)
        rest &= ~report_no_leader(d, rest & set_where(d, seems_stopped) &
                                         ~set_where(d, has_known_obstacle));
    rest |= set_where(d, is_stopped_here) & ~set_where(d, member_exists);
    while ((d->member = set_take(d, &rest)) != NULL) {
        if (d->member->unlisted)
            report_removed_host(d);
        else if (!d->member->reachable)
            report_absent_member(d, has_leader);
        else if (has_leader && d->member->facts[DOCTOR_HAS_LEADER] == 0 &&
                 !member_is_cut_off(d, d->member))
            diagnosis_report(
                d,
                (struct finding){
                    DOCTOR_WARNING,
                    "The member has no leader, but other members have one.",
                    diagnosis_format(d,
                                     "Its server log names the peers that it "
                                     "cannot reach. Check their peer URLs, the "
                                     "peer certificates and the firewall.%s",
                                     remedy_how_to_move(d)),
                    NULL});
    }
}

static bool is_joining(const struct diagnosis *d,
                       const struct doctor_member *member)
{
    return member->facts[DOCTOR_SETUP_PENDING] > 0 ||
           (member_never_started(d, member) && doctor_is_managed(d->cluster));
}

void rule_tolerance(struct diagnosis *d)
{
    member_set voters = set_where(d, member_votes);
    member_set ready = ~voters & set_where(d, member_is_sound);
    size_t count = set_count(voters);
    struct finding finding = {
        DOCTOR_WARNING,
        diagnosis_format(
            d, "Voting members: %zu. Failures that they tolerate: %zu.", count,
            count > 0 ? count - quorum_of(voters) : 0),
        doctor_is_managed(d->cluster)
            ? "Run three or five voting members. To add a host, "
              "run " HOW_TO_JOIN("NAME") " on a voter."
            : "Run three or five voting members. Add each as a learner, and "
              "promote "
              "it when it has caught up.",
        NULL};

    if (d->cluster->members_unknown) {
        diagnosis_fail(d, "the member list is not available");
        return;
    }
    /* rule_quorum reports a voter that was added but has not started. */
    if ((count >= 3 && count % 2 == 1) ||
        (!d->cluster->offline && (voters & set_where(d, member_never_started) &
                                  ~set_where(d, member_responds)) != 0))
        return;
    if ((~voters & set_where(d, member_recovers)) != 0) {
        finding.remedy = "Wait until the member that is repairing or rejoining "
                         "has finished.";
    } else if ((~voters & set_where(d, is_joining)) != 0) {
        finding.remedy = "A host is joining. It becomes a voter by itself once "
                         "it runs and is reachable.";
    } else if (ready != 0 && count % 2 == 0) {
        const struct doctor_member *learner = set_take(d, &ready);

        finding.remedy = diagnosis_format(d, "Promote the learner %s.",
                                          diagnosis_name(d, learner));
        finding.command = remedy_etcdctl(
            d, voters,
            diagnosis_format(d, "etcdctl member promote %" PRIx64 ETCDCTL_WAIT,
                             learner->id));
    }
    diagnosis_report(d, finding);
}

/* Other rules report the causes that are excluded here. */
void rule_lag(struct diagnosis *d)
{
    if (member_recovers(d, d->member) || member_is_stalled(d, d->member) ||
        d->member->facts[DOCTOR_HAS_LEADER] == 0 ||
        !diagnosis_knows(d, DOCTOR_APPLIED) || !member_lags(d, d->member))
        return;
    diagnosis_report(
        d, (struct finding){
               DOCTOR_WARNING,
               diagnosis_format(
                   d, "The member is at least %.0f entries behind the cluster.",
                   (double)d->cluster->commit_index -
                       d->member->facts[DOCTOR_APPLIED]),
               "If it has just started, wait until it has caught up. Otherwise "
               "check its disk, its CPU and the network.",
               NULL});
}
