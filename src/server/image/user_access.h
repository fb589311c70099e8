/* Checks whether an unprivileged user can run a member with given settings. */
#ifndef CHORAD_SERVER_USER_ACCESS_H
#define CHORAD_SERVER_USER_ACCESS_H

#include "chorad/config.h"

/* Checks that the process's real user can use every file and address that the settings
 * name. The caller must give that user the data and WAL directories, so only the way to
 * them is checked. On an error, `msg` names the first obstacle. */
int user_access_check(const struct config *config, struct errmsg *msg);

#endif
