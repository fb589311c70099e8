/* Declares the table of commands, and the help that is generated from it. */
#ifndef CHORAD_CMD_DISPATCH_INTERNAL_H
#define CHORAD_CMD_DISPATCH_INTERNAL_H

#include "chorad/tool.h"
#include "cmd/cli.h"

extern const struct command tool_commands[];
extern const size_t tool_command_count;

/* Returns "list" for "backup list", and NULL for a command of one word. In the table,
 * a family's commands are adjacent, and the one without a second word is the last. */
const char *command_second_word(const struct command *command);

void help_print(FILE *out, const struct command *command);
int version_run(const struct options *options);
int completion_run(const struct options *options);

/* Runs a command in the container image, and returns its exit status. */
int tool_run_in_image(const struct command *command, struct options options);

#endif
