/* Declares `chorad export`. */
#ifndef CHORAD_CMD_EXPORT_H
#define CHORAD_CMD_EXPORT_H

#include "cmd/cli.h"

/* Returns an `enum exit_code`. */
int export_run(const struct options *options);

#endif
