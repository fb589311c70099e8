/* Suggests the command or the flag that a mistyped word resembles. */
#include "internal.h"

#include "chorad/base/mem.h"
#include "chorad/base/spelling.h"
#include "chorad/config.h"

#include <stdlib.h>
#include <string.h>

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
        name = tool_commands[i]->name;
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
    if (start != word &&
        commands_find_flag(typed, strlen(typed), &(struct flag){0}))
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
