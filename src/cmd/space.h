/* Declares `chorad space` and `chorad space limit`. */
#ifndef CHORAD_CMD_SPACE_H
#define CHORAD_CMD_SPACE_H

#include "cmd/cli.h"

extern const struct command space_usage_command;
extern const struct command space_limit_command;

struct admin;
/* Asks for the live and history bytes under a prefix. ERR_UNSUPPORTED: no endpoint reports them. */
int space_ask_used_bytes(struct admin *admin, struct bytes prefix,
                         uint64_t *bytes, struct errmsg *msg);

#endif
