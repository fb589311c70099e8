/* Declares the `chorad app` commands. An application is a user without the root role. */
#ifndef CHORAD_CMD_APP_H
#define CHORAD_CMD_APP_H

#include "cmd/cli.h"

extern const struct command app_add_command;
extern const struct command app_list_command;
extern const struct command app_renew_command;
extern const struct command app_revoke_command;
extern const struct command app_remove_command;

#endif
