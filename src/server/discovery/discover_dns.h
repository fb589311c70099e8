/* Finds the initial cluster in DNS, for --discovery-srv. */
#ifndef CHORAD_SERVER_DISCOVER_DNS_H
#define CHORAD_SERVER_DISCOVER_DNS_H

#include "chorad/config.h"
#include "srv.h"

/* The DNS lookups that discovery uses. */
struct discover_dns {
    /* Looks up the targets of a name's SRV records. ERR_NOTFOUND with a message. */
    int (*targets)(const char *name, struct srv_targets *targets,
                   struct errmsg *msg);
    const struct config_resolver *resolver; /* used without retries */
};

/* Sets *cluster to a value for --initial-cluster, built from the domain's SRV
 * records; the caller frees it. The target that matches an advertised peer URL gets
 * this member's name, and the others are numbered. A NULL `dns` selects the system
 * resolver. Blocks. ERR_NOTFOUND or ERR_INVALID with etcd's message. Source: etcd's
 * client/pkg/srv. */
int discover_cluster(const struct config *config,
                     const struct discover_dns *dns, char **cluster,
                     struct errmsg *msg);

#endif
