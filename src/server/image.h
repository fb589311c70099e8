/* Handles the ownership of files in the container image, which starts as root. */
#ifndef CHORAD_SERVER_IMAGE_H
#define CHORAD_SERVER_IMAGE_H

#include "chorad/config.h"

/* Gives the member's data to an unprivileged user and switches to that user, unless a
 * setting needs root. Queues a log line with the result. Call it before any thread starts. */
void image_drop_root(struct config *config);

/* After root has run an offline command in the image, gives the new files to the owner of
 * `existing`: the data directory, or its nearest parent that existed before the command.
 * `wal_dir` may be NULL. */
int image_return_data(const char *data_dir, const char *wal_dir,
                      const char *existing, struct errmsg *msg);

#endif
