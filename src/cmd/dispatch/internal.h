/* Declares the table of commands, and the help that is generated from it. */
#ifndef CHORAD_CMD_DISPATCH_INTERNAL_H
#define CHORAD_CMD_DISPATCH_INTERNAL_H

#include "chorad/tool.h"
#include "cmd/cli.h"

extern const struct command *const tool_commands[];
extern const size_t tool_command_count;

/* Returns "list" for "backup list", and NULL for a command of one word. In the table,
 * a family's commands are adjacent, and the one without a second word is the last. */
const char *command_second_word(const struct command *command);

/* These find a flag of any command. Flags with the same name or letter agree in whether they take
 * a value, so that a flag can be skipped before its command is known. */
bool commands_find_flag(const char *name, size_t len, struct flag *out);
bool commands_find_letter(char letter, struct flag *out);

void help_print(FILE *out, const struct command *command);

extern const struct command completion_command;
extern const struct command help_command;
extern const struct command version_command;

#endif
