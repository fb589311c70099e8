/* Lets the members of a new cluster find each other through keys in a running
 * cluster, the discovery service (source: etcd's v3 discovery):
 *
 *    /_etcd/registry/<token>/_config/size     the number of members; written by
 *                                             the operator
 *    /_etcd/registry/<token>/members/<id>     "name=url,name=url2"; written by
 *                                             each member
 *
 * The first `size` members, by create revision, form the cluster. */
#ifndef CHORAD_DISCOVERY_H
#define CHORAD_DISCOVERY_H

#include "chorad/base/err.h"
#include "chorad/config.h"

struct discovery {
    const struct config *config; /* --discovery-*, name, peer URLs */
    uint64_t self;               /* this member's id in the new cluster */
    /* Called when the wait begins, and after each minute without a new member. */
    void (*waiting)(const char *status);
};

/* Registers this member and blocks, without a timeout, until the others have
 * registered. Sets *cluster to a value for --initial-cluster; the caller frees it.
 *
 * Retries while the service is unreachable. Fails with etcd's message only if a
 * retry cannot succeed. */
int discovery_join(const struct discovery *discovery, char **cluster,
                   struct errmsg *msg);

#endif
