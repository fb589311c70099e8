/* Declares `chorad cluster rotate-ca`. */
#ifndef CHORAD_CMD_CLUSTER_ROTATE_H
#define CHORAD_CMD_CLUSTER_ROTATE_H

#include "cmd/cli.h"

extern const struct command cluster_rotate_ca_command;

#endif
