/* Declares the `chorad cluster` commands. Each returns an `enum exit_code`. */
#ifndef CHORAD_CMD_CLUSTER_H
#define CHORAD_CMD_CLUSTER_H

#include "cmd/cli.h"

int cluster_init_run(const struct options *options);
int cluster_invite_run(const struct options *options);
int cluster_invitations_run(const struct options *options);
int cluster_revoke_run(const struct options *options);
int cluster_join_run(const struct options *options);
int cluster_remove_run(const struct options *options);
int cluster_set_address_run(const struct options *options);

#endif
