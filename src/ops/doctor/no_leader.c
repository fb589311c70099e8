/* Explains why no member has a leader. */
#include "internal.h"

/* Returns the flags that name the member's directories. */
static const char *directory_flags(struct diagnosis *d,
                                   const struct doctor_member *member)
{
    const char *data = diagnosis_setting(d, member, "data-dir");
    const char *wal = diagnosis_setting(d, member, "wal-dir");

    return diagnosis_format(
        d, "--data-dir %s%s%s", data != NULL ? remedy_word(d, data) : "DIR",
        wal != NULL && wal[0] != '\0' ? " --wal-dir " : "",
        wal != NULL && wal[0] != '\0' ? remedy_word(d, wal) : "");
}

/* A sole voter commits the addition of a second one by itself. It can then commit nothing
 * without that member, not even its removal or a new URL. */
static void report_blocking_voter(struct diagnosis *d,
                                  const struct doctor_member *sole,
                                  const struct doctor_member *added)
{
    diagnosis_report(
        d, (struct finding){
               DOCTOR_CRITICAL,
               diagnosis_format(
                   d,
                   "%s has no leader and cannot write, because the voter %s "
                   "was added at %s and has never joined. The quorum needs "
                   "both.",
                   diagnosis_name(d, sole), diagnosis_name(d, added),
                   added->peer_urls.text),
               diagnosis_format(
                   d,
                   "If that URL is right, start the new member there, and open "
                   "both peer ports. If it is wrong, it cannot be changed or "
                   "removed without a quorum: stop %s, %s. That loses no "
                   "acknowledged write. Then add the "
                   "member as a learner.",
                   diagnosis_name(d, sole),
                   sole->runs_etcd
                       ? "and start it once with --force-new-cluster"
                       : diagnosis_format(d,
                                          "run \"chorad recover apply %s "
                                          "--confirm\", and start it again",
                                          directory_flags(d, sole))),
               NULL});
}

static const char *describe_stopped(struct diagnosis *d, member_set stopped)
{
    const struct doctor_member *member;
    const char *text = "";

    while ((member = set_take(d, &stopped)) != NULL)
        text = diagnosis_format(d, "%s %s does not respond (%s).", text,
                                diagnosis_name(d, member), member->error.text);
    return text;
}

/* Without --no-block, "systemctl start" on the first host would wait for a quorum. */
static void report_lost_quorum(struct diagnosis *d, member_set stopped)
{
    member_set voters = set_where(d, member_votes);
    member_set responding = voters & set_where(d, member_responds);
    member_set silent = stopped & set_where(d, member_is_silent);
    bool all_run = stopped == 0 && !d->cluster->host.is_stopped &&
                   !d->cluster->members_unknown;

    diagnosis_report(
        d,
        (struct finding){
            DOCTOR_CRITICAL,
            diagnosis_format(d,
                             "No member that responds has a leader, so they "
                             "cannot write. Voters that respond: %zu.%s",
                             set_count(responding),
                             describe_stopped(d, stopped)),
            all_run
                ? diagnosis_format(d,
                                   "The members are running. Check the network "
                                   "between their peer URLs, their peer "
                                   "certificates and their disks.%s",
                                   remedy_how_to_move(d))
                : remedy_in_compose(
                      d,
                      diagnosis_format(
                          d,
                          "Start the stopped members.%s%s%s If a majority is "
                          "lost "
                          "for good, stop the survivors. Then run "
                          "\"chorad recover inspect\" on each, or \"chorad "
                          "recover "
                          "apply\" if there is only one. That changes nothing "
                          "without --confirm.%s",
                          silent != 0 ? diagnosis_format(
                                            d,
                                            " The connection to %s timed out, "
                                            "so check the network, and kill a "
                                            "member that hangs.",
                                            set_names(d, silent))
                                      : "",
                          doctor_is_managed(d->cluster)
                              ? " If one does not start, \"chorad doctor\" on "
                                "its "
                                "host gives the reason."
                              : "",
                          remedy_how_to_move(d),
                          doctor_is_managed(d->cluster)
                              ? remedy_how_to_restore(d)
                              : ""),
                      COMPOSE_QUORUM),
            remedy_on_hosts(d, stopped & ~silent,
                            "systemctl start --no-block chorad")});
}

member_set report_no_leader(struct diagnosis *d, member_set stopped)
{
    member_set voters = set_where(d, member_votes);
    member_set responding = voters & set_where(d, member_responds);
    member_set added =
        voters & ~responding & set_where(d, member_never_started);
    member_set covered = added;

    if (set_count(voters) != 2 || added == 0 || responding == 0) {
        report_lost_quorum(d, stopped);
        return stopped;
    }
    report_blocking_voter(d, set_take(d, &responding), set_take(d, &added));
    return covered;
}
