/* Declares `chorad cluster set`. */
#ifndef CHORAD_CMD_CLUSTER_SET_H
#define CHORAD_CMD_CLUSTER_SET_H

#include "cmd/cli.h"

extern const struct command cluster_set_command;

#endif
