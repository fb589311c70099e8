/* Declares `chorad history`. */
#ifndef CHORAD_CMD_HISTORY_H
#define CHORAD_CMD_HISTORY_H

#include "cmd/cli.h"

/* Returns an `enum exit_code`. */
int history_command_run(const struct options *options);

#endif
