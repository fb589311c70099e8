/* Determines the initial membership of a member that has no data. */
#ifndef CHORAD_APP_BEGIN_H
#define CHORAD_APP_BEGIN_H

#include "chorad/cluster.h"
#include "chorad/config.h"
#include "chorad/tls.h"
#include "standby.h"

/* The cluster of the settings: a new one, or one that runs already, of which
 * its members are asked, with `tls` (or NULL) those that have https URLs.
 * Blocks, and opens `standby` if it has to wait for a rejoin. ERR_* with etcd's text. */
int app_begin(const struct config *config, struct tls *tls,
              struct standby *standby, struct cluster_start *start,
              struct errmsg *msg);

#endif
