/* Declares the `chorad cluster` commands for numbered members, such as the pods of the Helm
 * chart. */
#ifndef CHORAD_CMD_CHART_H
#define CHORAD_CMD_CHART_H

#include "cmd/cli.h"

extern const struct command chart_resize_command;
extern const struct command chart_enable_auth_command;
extern const struct command chart_check_upgrade_command;
extern const struct command chart_start_command;

#endif
