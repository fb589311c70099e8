/* Declares `chorad cluster set`. */
#ifndef CHORAD_CMD_CLUSTER_SET_H
#define CHORAD_CMD_CLUSTER_SET_H

#include "cmd/cli.h"

int cluster_set_run(const struct options *options);

#endif
