/* Publishes the member's name and client URLs to the cluster, and then reports
 * the member as ready. */
#include "internal.h"

#include "chorad/base/log.h"
#include "raft_internal.pb-c.h"
#include <stdlib.h>

struct publication {
    struct node_barrier barrier;
    struct internal_request own;
    struct maintenance *maintenance;
};

static void finish_publication(struct publication *p, int err)
{
    struct maintenance *maintenance = p->maintenance;

    free(p);
    if (err == ERR_STOPPED)
        return;
    if (err < 0) {
        /* There may be no leader yet, so the publication is retried without a
         * limit. */
        log_warn("failed to publish local member to cluster through raft",
                 LOG_HEX("local-member-id", maintenance->domain->member_id),
                 LOG_STR("error", err_text(err)));
        /* Retry at the next tick. An immediate retry could be refused again in
         * a busy loop. */
        maintenance->publish_due = true;
        return;
    }
    log_info("published local member to cluster through raft",
             LOG_HEX("local-member-id", maintenance->domain->member_id),
             LOG_HEX("cluster-id", maintenance->domain->cluster_id));
    atomic_store(&maintenance->published, true);
    if (maintenance->config->ready != NULL)
        maintenance->config->ready(maintenance->config->arg);
}

static void published(struct node_request *request)
{
    finish_publication(
        container_of(internal_request_done(request), struct publication, own),
        request->err);
}

static void propose_attributes(struct publication *p)
{
    struct maintenance *maintenance = p->maintenance;
    Membershippb__ClusterMemberAttrSetRequest req =
        MEMBERSHIPPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    Membershippb__Attributes attr = MEMBERSHIPPB__ATTRIBUTES__INIT;
    const char *const *urls = maintenance->config->client_urls;
    const struct cluster_member *self = cluster_find(
        maintenance->domain->cluster, maintenance->domain->member_id);
    char *record = self != NULL ? cluster_member_json(self) : NULL;

    while (urls != NULL && urls[attr.n_client_urls] != NULL)
        attr.n_client_urls++;
    attr.name = (char *)(uintptr_t)maintenance->config->name;
    attr.client_urls = (char **)(uintptr_t)urls;
    req.member_id = maintenance->domain->member_id;
    req.member_attributes = &attr;
    req.record = record;
    engine_propose_awaited(maintenance->engine, &p->own, REQUEST_MEMBER_ATTR,
                           &req.base, published);
    free(record);
}

static void after_publish_barrier(struct node_barrier *barrier)
{
    struct publication *p = container_of(barrier, struct publication, barrier);

    if (barrier->err < 0)
        finish_publication(p, barrier->err);
    else if (!quota_admit_joiner(p->maintenance->quota))
        finish_publication(p, ERR_STOPPED);
    else
        propose_attributes(p);
}

/* The entry needs another form if a member runs etcd 3.4 (members/etcd34.c).
 * While the members' versions are unknown, a read barrier comes first, so that
 * this member learns the cluster version from the log. A joining member needs the
 * barrier too, because it can check its quota only when it has all the data. */
void maintenance_publish(struct maintenance *maintenance)
{
    struct publication *p = mem_zalloc(sizeof(*p));

    maintenance->publish_due = false;
    p->maintenance = maintenance;
    p->barrier.done = after_publish_barrier;
    if (members_versions_known(maintenance->members) &&
        !domain_is_joining(maintenance->domain))
        propose_attributes(p);
    else
        engine_barrier(maintenance->engine, &p->barrier);
}
