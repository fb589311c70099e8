/* Declares `chorad history`. */
#ifndef CHORAD_CMD_HISTORY_H
#define CHORAD_CMD_HISTORY_H

#include "cmd/cli.h"

extern const struct command history_command;

#endif
