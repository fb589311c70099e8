/* Declares `chorad hashkv`. */
#ifndef CHORAD_CMD_HASHKV_H
#define CHORAD_CMD_HASHKV_H

#include "cmd/cli.h"

extern const struct command hashkv_command;

#endif
