/* Prints the help, which it generates from the commands and their flags, and the version. */
#include "internal.h"

#include "chorad/config.h"

#include <fnmatch.h>
#include <string.h>

/* Prints each line of the text, indented by four spaces. */
static void print_indented(FILE *out, const char *text)
{
    while (*text != '\0') {
        size_t len = strcspn(text, "\n");

        (void)fprintf(out, "    %.*s\n", (int)len, text);
        text += len + (text[len] == '\n');
    }
}

static void print_flag(FILE *out, const struct flag *flag)
{
    if (flag->letter != 0)
        (void)fprintf(out, "  -%c, --%s", flag->letter, flag->name);
    else
        (void)fprintf(out, "  --%s", flag->name);
    if (flag->value != NULL)
        (void)fprintf(out, " %s", flag->value);
    if (flag->fallback != NULL)
        (void)fprintf(out, " (default %s)", flag->fallback);
    (void)fputc('\n', out);
    print_indented(out, flag->help);
}

void help_print(FILE *out, const struct command *command)
{
    struct flag_table flags;

    flags_expand(command->flags, &flags);
    (void)fprintf(out, "chorad %s %s: %s.\n", command->name, command->args,
                  command->brief);
    if (command->help != NULL)
        (void)fprintf(out, "\n%s\n", command->help);
    (void)fputs("\nFlags:\n", out);
    for (size_t i = 0; i < flags.count; i++)
        print_flag(out, &flags.rows[i]);
}

/* The groups of the program's help, in their order there. A command is in the last group
 * whose pattern matches its name, so a new command of a family needs no entry. */
static const struct {
    const char *title;
    const char *pattern;
} help_groups[] = {
    {"Examine a running cluster", "@(doctor|history|space*)"},
    {"Set up and change a cluster", "cluster *"},
    {"Manage applications and certificates", "@(app|certs)*"},
    {"Back up and restore", "@(backup *|snapshot *|undo|cluster restore)"},
    {"Work on a stopped member", "@(check|defrag|export|hashkv|recover *)"},
    {"Other commands", NULL},
    {"Internal commands of the Helm chart",
     "cluster @(resize|check-upgrade|start|enable-auth)"},
};

#define HELP_GROUP_COUNT (sizeof(help_groups) / sizeof(help_groups[0]))

static size_t find_help_group(const struct command *command)
{
    size_t other = 0;

    for (size_t i = HELP_GROUP_COUNT; i-- > 0;)
        if (help_groups[i].pattern == NULL)
            other = i;
        else if (fnmatch(help_groups[i].pattern, command->name, FNM_EXTMATCH) ==
                 0)
            return i;
    return other;
}

/* packaging/manuals reads this layout. */
void tool_print_help(FILE *out)
{
    (void)fputs("Usage: chorad <command> [flags]\n"
                "\"chorad help <command>\" describes a command. Without a "
                "command, chorad runs a\nmember, with the flags below.\n",
                out);
    for (size_t group = 0; group < HELP_GROUP_COUNT; group++) {
        (void)fprintf(out, "\n%s:\n", help_groups[group].title);
        for (size_t i = 0; i < tool_command_count; i++)
            if (find_help_group(tool_commands[i]) == group)
                (void)fprintf(out, "  chorad %s\n    %s.\n",
                              tool_commands[i]->name, tool_commands[i]->brief);
    }
    (void)fputc('\n', out);
    config_print_usage(out);
    config_print_help(out);
}

static int version_run(const struct invocation *call)
{
    (void)call;
    config_print_version(stdout);
    return EXIT_OK;
}

static const struct flag version_flags[] = {
    ETCDUTL_FORMAT_FLAG,
    ETCDUTL_TIMEOUT_FLAG,
    FLAGS_END,
};

const struct command version_command = {
    .name = "version",
    .args = "",
    .brief = "print the version",
    .flags = version_flags,
    .run = version_run,
};
