/* Declares `chorad undo`. */
#ifndef CHORAD_CMD_UNDO_H
#define CHORAD_CMD_UNDO_H

#include "cmd/cli.h"

/* Returns an `enum exit_code`. */
int undo_command_run(const struct options *options);

#endif
