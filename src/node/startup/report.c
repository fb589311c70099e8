/* Turns the peers' responses into facts for the table in decide.c. */
#include "internal.h"

#include "chorad/base/clock.h"

const struct cluster_member *report_listed_at(const struct cluster_list *list,
                                              const char *const *urls)
{
    return cluster_member_at(list->members, list->n,
                             (char *const *)(uintptr_t)urls);
}

const struct cluster_member *report_listed_as(const struct cluster_list *list,
                                              uint64_t id)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->members[i].id == id)
            return &list->members[i];
    return NULL;
}

enum startup_fact report_classify(unsigned status,
                                  const struct cluster_list *members,
                                  const char *const *own_urls, uint64_t own_id)
{
    const struct cluster_member *listed = report_listed_at(members, own_urls);
    const struct cluster_member *self = report_listed_as(members, own_id);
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
    /* The operator may have changed this member's URL since the founding, so a
     * record of its id at another URL also shows that it has run before. */
    return self != NULL && self->client_urls[0] != NULL ? PEERS_REFUSING
                                                        : PEERS_UNLISTED;
}

enum startup_fact report_classify_running(unsigned status,
                                          const struct cluster_list *list,
                                          const struct report_self *self)
{
    const struct cluster_member *listed = report_listed_as(list, self->id);

    /* A peer that still lists this member has not applied the removal. It
     * cannot know whether the removal allows a rejoin, so its response is
     * ignored. */
    if (self->is_removed && !self->has_unused_wal)
        return listed != NULL
                   ? PEERS_SILENT
                   : report_classify(status, list, self->urls, REPORT_ANY_ID);
    if (!self->has_unused_wal || !self->has_valid_id)
        return report_classify(status, list, self->urls, REPORT_NO_ID);
    /* This member's id is registered at another URL, as when its data directory
     * is mounted on another member's host. It must not rejoin, because the
     * quorum may need its vote. */
    if (listed != NULL && listed != report_listed_at(list, self->urls))
        return PEERS_UNLISTED;
    return report_classify(status, list, self->urls, self->id);
}

enum startup_fact report_classify_resized(const struct peer_report *response,
                                          unsigned status,
                                          const char *const *own_urls,
                                          uint64_t wal_id)
{
    const struct cluster_member *listed =
        report_listed_at(&response->members, own_urls);

    /* The WAL's member is still in the cluster, perhaps at another URL. */
    if (report_listed_as(&response->members, wal_id) != NULL)
        return response->peers == PEERS_UNLISTED ? PEERS_REFUSING
                                                 : response->peers;
    return status == CLUSTER_OFFER_UNUSED && listed != NULL &&
                   listed->is_learner
               ? PEERS_ADDED
               : response->peers;
}

/* A response from a peer with a quorum takes precedence, because that peer has
 * the current membership. */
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

void report_to_join(struct peer_report *report,
                    const struct node_config *config,
                    struct cluster_start *start)
{
    cluster_start_close(start);
    *start = (struct cluster_start){
        .list = report->members,
        .cluster_id = report->cluster_id,
        .self = report_listed_at(&report->members, config->peer_urls)->id,
        .join = true};
    report->members = (struct cluster_list){0};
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
