/* Declares `chorad recover`. */
#ifndef CHORAD_CMD_RECOVER_H
#define CHORAD_CMD_RECOVER_H

#include "cmd/cli.h"

extern const struct command recover_inspect_command;
extern const struct command recover_plan_command;
extern const struct command recover_apply_command;

#endif
