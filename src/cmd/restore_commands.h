/* Declares `chorad snapshot restore` and `chorad backup restore`.
 *
 * In a member's environment (cmd/member_settings.h), they take the values that their flags leave
 * out from the member's settings. If those have --auto-rejoin, and the flags have no
 * --initial-cluster, the restore replaces the cluster: the other members join the restored one.
 * Otherwise each member must be restored. */
#ifndef CHORAD_CMD_RESTORE_COMMANDS_H
#define CHORAD_CMD_RESTORE_COMMANDS_H

#include "cmd/cli.h"

extern const struct command snapshot_restore_command;
extern const struct command backup_restore_command;

#endif
