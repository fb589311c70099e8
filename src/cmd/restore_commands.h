/* Declares `chorad snapshot restore` and `chorad backup restore`.
 *
 * In a member's environment (cmd/member_settings.h), they take the values that their flags leave
 * out from the member's settings. If those have --auto-rejoin, and the flags have no
 * --initial-cluster, the restore replaces the cluster: the other members join the restored one.
 * Otherwise each member must be restored. */
#ifndef CHORAD_CMD_RESTORE_COMMANDS_H
#define CHORAD_CMD_RESTORE_COMMANDS_H

#include "cmd/cli.h"

#define RESTORE_MEMBER_HELP                                                    \
    "In a member's environment, chorad takes the flags that are left out "     \
    "from\n"                                                                   \
    "that member's settings. If those have --auto-rejoin, omit "               \
    "--initial-cluster:\n"                                                     \
    "stop all members, restore only one, and start all. Each member moves "    \
    "its\n"                                                                    \
    "old data to before-restore-TIME."

/* Returns the member that the restore acts for. It is NULL on a managed host, and if the flags
 * describe another member or a complete one. */
const struct member_settings *restore_find_member(
    const struct options *options);

/* Each returns an `enum exit_code`. */
int snapshot_restore_run(const struct options *options);
int backup_restore_run(const struct options *options);

#endif
