/* Declares the `chorad cluster` commands. */
#ifndef CHORAD_CMD_CLUSTER_H
#define CHORAD_CMD_CLUSTER_H

#include "cmd/cli.h"

extern const struct command cluster_init_command;
extern const struct command cluster_invite_command;
extern const struct command cluster_invitations_command;
extern const struct command cluster_revoke_command;
extern const struct command cluster_join_command;
extern const struct command cluster_remove_command;
extern const struct command cluster_set_address_command;

#endif
