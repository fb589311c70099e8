/* Finds the lines of a settings file that a member starts with, but does not use. */
#include "server/next_start.h"

#include "chorad/base/env_file_systemd.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* A member may also have variables that are not from its file. */
static bool is_about_file(const struct config_note *note,
                          const struct env_list *variables)
{
    if (note->level != LOG_WARN || note->key == NULL)
        return false;
    return strcmp(note->key, "key") == 0 ||
           (strcmp(note->key, "environment-variable") == 0 &&
            env_list_get(variables, note->value) != NULL);
}

static bool find_warning_note(const struct config *config,
                              const struct env_list *variables,
                              struct errmsg *mistake)
{
    for (size_t i = 0; i < config->n_notes; i++) {
        const struct config_note *note = &config->notes[i];

        if (!is_about_file(note, variables))
            continue;
        (void)err_set(mistake, ERR_INVALID, "%s: %s.%s%s", note->value,
                      note->msg, note->advice != NULL ? " " : "",
                      note->advice != NULL ? note->advice : "");
        return true;
    }
    return false;
}

/* Matches a line that is meant as a setting: a flag, or a name with a prefix like ETCD_. */
static bool resembles_setting(const char *line)
{
    size_t prefix = strspn(line, "ETCDetcd");

    return (prefix >= 3 && (line[prefix] == '_' || line[prefix] == '-')) ||
           strncmp(line, "--", 2) == 0 ||
           (strncmp(line, "CHORAD_", 7) == 0 &&
            strncmp(line, "CHORAD_KEEP_ROOT", 16) != 0);
}

static bool is_assignment(const char *line)
{
    const char *end = line;

    while (isalnum((unsigned char)*end) || *end == '_')
        end++;
    return strncmp(line, "ETCD_", 5) == 0 && end[strspn(end, " \t")] == '=';
}

static bool find_unread_line(struct bytes text, struct errmsg *mistake)
{
    char *copy = mem_printf("%.*s", (int)text.len,
                            text.len > 0 ? (const char *)text.data : "");
    char *rest = copy;
    bool found = false;

    for (size_t number = 1; rest != NULL && !found; number++) {
        const char *line = strsep(&rest, "\n");

        while (isblank((unsigned char)*line))
            line++;
        found = resembles_setting(line) && !is_assignment(line);
        if (found)
            (void)err_set(mistake, ERR_INVALID,
                          "Line %zu is ignored, because it does not have the "
                          "form ETCD_FLAG_NAME=value.",
                          number);
    }
    free(copy);
    return found;
}

bool next_start_find_mistake(struct bytes text, bool is_for_systemd,
                             const struct config *config,
                             struct errmsg *mistake)
{
    struct env_list variables = {0};
    bool found;

    mistake->text[0] = '\0';
    if (is_for_systemd)
        (void)env_file_parse_systemd(text, &variables, mistake);
    else
        env_file_parse(text, &variables);
    found = mistake->text[0] != '\0' ||
            find_warning_note(config, &variables, mistake) ||
            find_unread_line(text, mistake);
    env_list_close(&variables);
    return found;
}
