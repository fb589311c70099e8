/* Declares the `chorad cluster` commands for numbered members, such as the pods of the Helm
 * chart. */
#ifndef CHORAD_CMD_CHART_H
#define CHORAD_CMD_CHART_H

#include "cmd/cli.h"

int resize_run(const struct options *options);
int enable_auth_run(const struct options *options);
int cluster_check_upgrade_run(const struct options *options);
/* Replaces the process with the server, and returns only after an error. */
int cluster_start_run(const struct options *options);

#endif
