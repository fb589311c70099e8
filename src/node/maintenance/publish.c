/* The member's name and URLs, told to the cluster: it serves from then on. */
#include "internal.h"

#include "chorad/base/log.h"
#include "raft_internal.pb-c.h"
#include <stdlib.h>

struct publication {
    struct internal_request own;
    struct upkeep *upkeep;
};

static void published(struct node_request *request)
{
    struct publication *p =
        container_of(internal_request_done(request), struct publication, own);
    struct upkeep *upkeep = p->upkeep;
    int err = request->err;

    free(p);
    if (err == ERR_STOPPED)
        return;
    if (err < 0) {
        /* There may be no leader yet: that takes as long as it takes. */
        log_warn("failed to publish local member to cluster through raft",
                 LOG_HEX("local-member-id", upkeep->domain->member_id),
                 LOG_STR("error", err_text(err)));
        /* Refused at once, it would be again and again: the next tick does. */
        upkeep->publish_due = true;
        return;
    }
    log_info("published local member to cluster through raft",
             LOG_HEX("local-member-id", upkeep->domain->member_id),
             LOG_HEX("cluster-id", upkeep->domain->cluster_id));
    atomic_store(&upkeep->published, true);
    if (upkeep->config->ready != NULL)
        upkeep->config->ready(upkeep->config->arg);
}

void upkeep_publish(struct upkeep *upkeep)
{
    Membershippb__ClusterMemberAttrSetRequest req =
        MEMBERSHIPPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    Membershippb__Attributes attr = MEMBERSHIPPB__ATTRIBUTES__INIT;
    const char *const *urls = upkeep->config->client_urls;
    struct publication *p = mem_zalloc(sizeof(*p));

    upkeep->publish_due = false;
    while (urls != NULL && urls[attr.n_client_urls] != NULL)
        attr.n_client_urls++;
    attr.name = (char *)(uintptr_t)upkeep->config->name;
    attr.client_urls = (char **)(uintptr_t)urls;
    req.member_id = upkeep->domain->member_id;
    req.member_attributes = &attr;
    p->upkeep = upkeep;
    engine_propose_awaited(upkeep->engine, &p->own, REQUEST_MEMBER_ATTR,
                           &req.base, published);
}
