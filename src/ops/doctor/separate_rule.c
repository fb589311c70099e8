/* Implements the rules for members that should form one cluster, but belong to several. */
#include "internal.h"

static void report_separate(struct diagnosis *d, const char *problem)
{
    const char *remedy = diagnosis_format(
        d,
        "If they should be one cluster, stop the clients, save a snapshot of "
        "each, and %s They cannot be merged. If they should be separate, "
        "remove the other cluster's members from --endpoints and "
        "--initial-cluster, and with \"etcdctl member remove\".",
        doctor_is_managed(d->cluster)
            ? "choose the one to keep. On each host of the other one, stop the "
              "member and run \"chorad cluster restore --join HOST_TO_KEEP\". "
              "Remove and erase no host before that."
            : "restore the cluster from the one that you want to keep.");

    diagnosis_report(
        d,
        (struct finding){DOCTOR_CRITICAL, problem,
                         remedy_in_compose(d, remedy, COMPOSE_RESTORE), NULL});
}

/* One member is enough, because it compares itself with the peers that it names. */
void rule_separate_clusters(struct diagnosis *d)
{
    member_set rest = set_where(d, member_responds);

    if (d->cluster->separate_endpoints != NULL)
        report_separate(
            d, diagnosis_format(d, "%s.", d->cluster->separate_endpoints));
    while ((d->member = set_take(d, &rest)) != NULL)
        if (diagnosis_knows_recent(
                d, DOCTOR_SEPARATE_PEERS,
                "whether its peers serve as another cluster") &&
            d->member->facts[DOCTOR_SEPARATE_PEERS] > 0)
            report_separate(
                d, diagnosis_format(
                       d,
                       "Separate clusters are running, and each accepts writes "
                       "that the others never get. Peers that this member "
                       "names, but that serve as another cluster: %.0f. Its "
                       "server log has their URLs.",
                       d->member->facts[DOCTOR_SEPARATE_PEERS]));
}

void rule_abandoned_restore(struct diagnosis *d)
{
    if (d->member->facts[DOCTOR_RESTORE_ABANDONED] > 0)
        diagnosis_report(
            d, (struct finding){
                   DOCTOR_CRITICAL,
                   "Its restore was abandoned, because the other members have "
                   "continued with their old data. It serves nothing.",
                   remedy_in_compose(
                       d, "Choose the data to keep. " ABANDONED_RESTORE_CHOICES,
                       COMPOSE_ABANDONED),
                   NULL});
}
