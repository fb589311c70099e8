/* Declares the `chorad cluster` commands. Each returns an `enum exit_code`. */
#ifndef CHORAD_CMD_CLUSTER_H
#define CHORAD_CMD_CLUSTER_H

#include "cmd/cli.h"

/* For the hosts of a managed cluster. */
int cluster_init_run(const struct options *options);
int cluster_invite_run(const struct options *options);
int cluster_invitations_run(const struct options *options);
int cluster_revoke_run(const struct options *options);
int cluster_join_run(const struct options *options);
int cluster_remove_run(const struct options *options);
int cluster_set_run(const struct options *options);
int cluster_rotate_ca_run(const struct options *options);
int cluster_set_address_run(const struct options *options);
int cluster_restore_run(const struct options *options);

/* For numbered members, such as the pods of the Helm chart. */
int resize_run(const struct options *options);
int enable_auth_run(const struct options *options);
int cluster_check_upgrade_run(const struct options *options);
/* Replaces the process with the server, and returns only after an error. */
int cluster_start_run(const struct options *options);

#endif
