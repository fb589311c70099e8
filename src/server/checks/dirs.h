/* Warns about problems in the data directories before they are used. */
#ifndef CHORAD_SERVER_DIRS_H
#define CHORAD_SERVER_DIRS_H

#include "chorad/config.h"

/* Warns about directories that other users can access, and about unexpected files in
 * the data directory. Exits if a restore into it has not finished, or if its links or
 * mount points cannot work. */
void server_check_dirs(const struct config *config);

#endif
