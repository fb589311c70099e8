/* Declares `chorad recover`. */
#ifndef CHORAD_CMD_RECOVER_H
#define CHORAD_CMD_RECOVER_H

#include "cmd/cli.h"

/* Each returns an `enum exit_code`. */
int recover_inspect_run(const struct options *options);
int recover_plan_run(const struct options *options);
int recover_apply_run(const struct options *options);

#endif
