/* Declares `chorad snapshot`. */
#ifndef CHORAD_CMD_SNAPSHOT_H
#define CHORAD_CMD_SNAPSHOT_H

#include "cmd/cli.h"

struct restore_request;

/* Restores request->from, and prints what it may lack. With a hook, the caller
 * reports the new revision and how to start the member. */
int snapshot_restore(const struct restore_request *request, struct errmsg *msg);

extern const struct command snapshot_status_command;

#endif
