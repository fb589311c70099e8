/* Finds out at startup whether a member without usable data can rejoin a cluster. */
#ifndef CHORAD_APP_REJOIN_H
#define CHORAD_APP_REJOIN_H

#include "chorad/cluster.h"
#include "chorad/tls.h"

/* Asks the other members of `start`, which comes from --initial-cluster. On success,
 * `start` describes the rejoin. With `any_cluster`, the cluster id may differ from the
 * one that the flags give. Blocks.
 * ERR_AGAIN: no member can decide now. ERR_NOTFOUND: they do not offer a rejoin. In
 * both cases `why` has the reason. */
int app_find_rejoin(struct tls *tls, struct cluster_start *start,
                    bool any_cluster, struct errmsg *why);

/* Logs the reason, on every tenth attempt, and sleeps for a second. */
void app_wait_to_rejoin(const struct cluster_start *start, unsigned attempt,
                        const char *reason);

#endif
