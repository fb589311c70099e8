/* Declares the table of commands, and the help that is generated from it. */
#ifndef CHORAD_CMD_TOOL_INTERNAL_H
#define CHORAD_CMD_TOOL_INTERNAL_H

#include "chorad/tool.h"
#include "cmd/cli.h"

extern const struct command tool_commands[];
extern const size_t tool_command_count;

void help_print(FILE *out, const struct command *command);
int completion_run(const struct options *options);

#endif
