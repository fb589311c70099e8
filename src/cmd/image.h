/* Runs a command that works on a data directory in the container image. */
#ifndef CHORAD_CMD_IMAGE_H
#define CHORAD_CMD_IMAGE_H

#include "cmd/cli.h"

/* Calls `run`, and returns its exit code. In the image, it first resolves `dirs` as the server
 * does, and afterwards gives the files that root has created to the data's owner. `dirs` is in
 * call->options, or is NULL. */
int image_run_command(int (*run)(const struct invocation *call),
                      const struct invocation *call, struct data_dirs *dirs);

/* Calls image_return_data, and prints a warning if that fails. */
void image_return_data_or_warn(const char *data_dir, const char *wal_dir,
                               const char *existing);

#endif
