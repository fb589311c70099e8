/* Declares `chorad undo`. */
#ifndef CHORAD_CMD_UNDO_H
#define CHORAD_CMD_UNDO_H

#include "cmd/cli.h"

extern const struct command undo_command;

#endif
