/* Declares the `chorad app` commands. An application is a user without the root role. */
#ifndef CHORAD_CMD_APP_H
#define CHORAD_CMD_APP_H

#include "cmd/cli.h"

/* All return an `enum exit_code`. */
int application_add_run(const struct options *options);
int application_list_run(const struct options *options);
int application_renew_run(const struct options *options);
int application_revoke_run(const struct options *options);
int application_remove_run(const struct options *options);

#endif
