/* Declares the commands that run a cluster of numbered members, such as the pods of the
 * Helm chart. Each returns an `enum exit_code`. */
#ifndef CHORAD_CMD_RESIZE_H
#define CHORAD_CMD_RESIZE_H

#include "cmd/cli.h"

int resize_run(const struct options *options);
int enable_auth_run(const struct options *options);
/* Replaces the process with the server, and returns only after an error. */
int cluster_start_run(const struct options *options);

#endif
