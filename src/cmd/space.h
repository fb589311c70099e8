/* Declares `chorad space` and `chorad space limit`. */
#ifndef CHORAD_CMD_SPACE_H
#define CHORAD_CMD_SPACE_H

#include "cmd/cli.h"

/* Both return an `enum exit_code`. */
int space_usage_run(const struct options *options);
int space_limit_run(const struct options *options);

#endif
