/* Declares `chorad cluster restore`, and --from of `chorad cluster init`. */
#ifndef CHORAD_CMD_CLUSTER_RESTORE_H
#define CHORAD_CMD_CLUSTER_RESTORE_H

#include "cmd/cluster/host.h"

int cluster_restore_run(const struct options *options);

/* Checks the flags of `cluster init` that concern --from. */
int restore_check_init(const struct site *site, const struct new_host *new,
                       const struct options *options, struct errmsg *msg);
/* Gives a founder without settings the data of --from, if that is set. After an error in
 * the source, the cluster directory is removed. */
int restore_founder(const struct site *site, struct new_host *new,
                    const struct options *options, struct errmsg *msg);

#endif
