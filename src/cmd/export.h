/* Declares `chorad export`. */
#ifndef CHORAD_CMD_EXPORT_H
#define CHORAD_CMD_EXPORT_H

#include "cmd/cli.h"

extern const struct command export_command;

#endif
