/* Turns the peers' responses into facts. */
#include "internal.h"

#include "chorad/base/clock.h"

enum startup_fact report_classify(unsigned status,
                                  const struct cluster_list *members,
                                  const char *const *own_urls, uint64_t own_id)
{
    const struct cluster_member *listed = cluster_member_at(
        members->members, members->n, (char *const *)(uintptr_t)own_urls);
    bool other_id =
        listed != NULL && own_id != REPORT_ANY_ID && listed->id != own_id;
    bool used = other_id || (listed != NULL && listed->client_urls[0] != NULL);

    if (status == CLUSTER_OFFER_OTHER_HISTORY)
        return PEERS_OTHER_HISTORY;
    if (members->n == 0)
        return PEERS_SILENT;
    if (status == CLUSTER_OFFER_READY || status == CLUSTER_OFFER_NO_LEADER ||
        (status == CLUSTER_OFFER_UNUSED && other_id))
        return PEERS_OFFERING;
    if (status == CLUSTER_OFFER_UNKNOWN)
        return used ? PEERS_UNDECIDED : PEERS_SILENT;
    if (listed != NULL)
        return used ? PEERS_REFUSING : PEERS_EXPECTING;
    /* The operator may have changed the founder's peer URL since. */
    for (size_t i = 0; i < members->n; i++)
        if (members->members[i].id == own_id &&
            members->members[i].client_urls[0] != NULL)
            return PEERS_REFUSING;
    return PEERS_UNLISTED;
}

/* A peer in a serving quorum has the current membership. */
void report_merge(struct peer_report *report, struct peer_report *response)
{
    if (response->quorum != report->quorum ? response->quorum
                                           : response->peers > report->peers) {
        cluster_list_close(&report->members);
        *report = *response;
    } else {
        cluster_list_close(&response->members);
    }
}

void report_to_facts(const struct peer_report *report,
                     struct startup_facts *facts)
{
    startup_set(facts, report->peers);
    startup_set(facts, report->quorum ? QUORUM_YES : QUORUM_NO);
}

int report_to_rejoin(const struct peer_report *report,
                     const struct node_config *config,
                     struct cluster_start *start, struct errmsg *msg)
{
    if (cluster_start_rejoin(start, &report->members, report->cluster_id,
                             (char *const *)(uintptr_t)config->peer_urls) < 0)
        return err_set(msg, ERR_INVALID,
                       "cannot rejoin: the cluster lists no other member; "
                       "check --initial-advertise-peer-urls");
    start->self = random_u64() | 1;
    return 0;
}
