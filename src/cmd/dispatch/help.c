/* Generates help and suggestions from the command and flag tables. */
#include "internal.h"

#include "chorad/base/mem.h"
#include "chorad/base/spelling.h"
#include "chorad/config.h"

#include <fnmatch.h>
#include <stdlib.h>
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

static void print_flag(FILE *out, const struct flag_info *info)
{
    if (info->letter != 0)
        (void)fprintf(out, "  -%c, --%s", info->letter, info->name);
    else
        (void)fprintf(out, "  --%s", info->name);
    if (info->value != NULL)
        (void)fprintf(out, " %s", info->value);
    if (info->fallback != NULL)
        (void)fprintf(out, " (default %s)", info->fallback);
    (void)fputc('\n', out);
    print_indented(out, info->help);
}

void help_print(FILE *out, const struct command *command)
{
    (void)fprintf(out, "chorad %s %s: %s.\n", command->name, command->args,
                  command->brief);
    if (command->help != NULL)
        (void)fprintf(out, "\n%s\n", command->help);
    (void)fputs("\nFlags:\n", out);
    for (size_t i = 0; i < tool_flag_count; i++)
        if (flags_belongs(command, &tool_flags[i]))
            print_flag(out, &tool_flags[i]);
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
            if (find_help_group(&tool_commands[i]) == group)
                (void)fprintf(out, "  chorad %s\n    %s.\n",
                              tool_commands[i].name, tool_commands[i].brief);
    }
    (void)fputc('\n', out);
    config_print_usage(out);
    config_print_help(out);
}

int version_run(const struct options *options)
{
    (void)options;
    config_print_version(stdout);
    return EXIT_OK;
}

/* ---- suggestions ---- */

static bool is_command_flag(const char *name)
{
    for (size_t i = 0; i < tool_flag_count; i++)
        if (strcmp(tool_flags[i].name, name) == 0)
            return true;
    return false;
}

char *tool_suggest(const char *word)
{
    const char *start = word + strspn(word, "-");
    char *typed = mem_printf("%.*s", (int)strcspn(start, "="), start);
    struct spelling command = {.typed = typed};
    struct spelling flag = {.typed = typed};
    const char *name;
    const char *value;
    char *text = NULL;

    for (size_t i = 0; i < tool_command_count; i++) {
        name = tool_commands[i].name;
        spelling_consider(&command, name, strcspn(name, " "));
        spelling_consider(&command, name, strlen(name));
    }
    for (size_t i = 0; (name = config_flag_name(i, &value)) != NULL; i++)
        spelling_consider(&flag, name, strlen(name));
    /* A word without dashes must be very close to a flag. Being part of its
     * name, as "put" is of --log-outputs, is not enough. */
    if (start == word && flag.cost > SPELLING_ONE_ERROR)
        flag.name = NULL;
    /* In a tie, a word with dashes is taken for a flag, and one without for a
     * command. */
    if (start != word && is_command_flag(typed))
        text = mem_printf(
            "--%s is a flag of a command, which is missing.%s%s%s", typed,
            flag.name != NULL ? " For a member, did you mean --" : "",
            flag.name != NULL ? flag.name : "", flag.name != NULL ? "?" : "");
    else if (command.name != NULL &&
             (flag.name == NULL || command.cost < flag.cost + (start == word)))
        text = mem_printf("Did you mean \"chorad %.*s\"?", command.len,
                          command.name);
    else if (flag.name != NULL)
        text = mem_printf("Did you mean --%s?", flag.name);
    free(typed);
    return text;
}

void tool_report_unknown(const char *word)
{
    char *advice = tool_suggest(word);

    (void)fprintf(stderr, "Error: unknown command \"%s\". %s\n", word,
                  advice != NULL ? advice
                                 : "\"chorad help\" lists the commands.");
    free(advice);
}
