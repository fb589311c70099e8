/* Declares `chorad defrag`. */
#ifndef CHORAD_CMD_DEFRAG_H
#define CHORAD_CMD_DEFRAG_H

#include "cmd/cli.h"

/* Returns an `enum exit_code`. */
int defrag_run(const struct options *options);

#endif
