/* Declares `chorad defrag`. */
#ifndef CHORAD_CMD_DEFRAG_H
#define CHORAD_CMD_DEFRAG_H

#include "cmd/cli.h"

extern const struct command defrag_command;

#endif
