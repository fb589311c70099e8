/* Declares `chorad hashkv`. */
#ifndef CHORAD_CMD_HASHKV_H
#define CHORAD_CMD_HASHKV_H

#include "cmd/cli.h"

/* Returns an `enum exit_code`. */
int hashkv_run(const struct options *options);

#endif
