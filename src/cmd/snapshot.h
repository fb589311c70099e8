/* Declares `chorad snapshot`. */
#ifndef CHORAD_CMD_SNAPSHOT_H
#define CHORAD_CMD_SNAPSHOT_H

#include "cmd/cli.h"

/* Each returns an `enum exit_code`. */
int status_run(const struct options *options);
int restore_run(const struct options *options);

#endif
