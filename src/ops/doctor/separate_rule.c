/* Implements the rule for members that should form one cluster, but serve as several. */
#include "internal.h"

static void report_separate(struct diagnosis *d, const char *problem)
{
    diagnosis_report(
        d, (struct finding){
               DOCTOR_CRITICAL, problem,
               remedy_in_compose(
                   d,
                   "If they should be one cluster, stop the clients, and keep "
                   "the cluster whose data you need. Stop each other member, "
                   "move its data directory away, and add it to that cluster "
                   "as a new member. If they should be separate, remove the "
                   "others from --endpoints and from each member's "
                   "--initial-cluster.",
                   COMPOSE_SEPARATE),
               NULL});
}

/* One member is enough, because it compares itself with the peers that it names. */
void rule_separate_clusters(struct diagnosis *d)
{
    member_set rest = set_where(d, member_responds);

    if (d->cluster->separate_endpoints != NULL)
        report_separate(
            d, diagnosis_format(d, "%s.", d->cluster->separate_endpoints));
    while ((d->member = set_take(d, &rest)) != NULL)
        if (d->member->facts[DOCTOR_SEPARATE_PEERS] > 0)
            report_separate(
                d, diagnosis_format(
                       d,
                       "Separate clusters are running, and each accepts writes "
                       "that the others never get. Peers that this member "
                       "names, but that serve as another cluster: %.0f. Its "
                       "server log has their URLs.",
                       d->member->facts[DOCTOR_SEPARATE_PEERS]));
}
