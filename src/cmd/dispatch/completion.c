/* Generates shell completion from the commands and their flags.
 *
 * Each script joins the words before the cursor into a line, with a blank before and
 * after each, and appends "-" if the current word begins with one. The first pattern
 * that matches the line gives the offer: words, DIR, FILE or nothing. */
#include "internal.h"

#include "chorad/config.h"

#include <stdlib.h>
#include <string.h>

static const struct shell {
    const char *name;
    const char *head;
    /* print_case prints, in this order: `open`, the start of the pattern,
     * optionally `any` and the end of the pattern, `offer`, the offered words,
     * and `close`. */
    const char *open, *any, *offer, *close;
    const char *tail;
} shells[] = {
    {"bash",
     "_chorad() {\n"
     "    local cur=${COMP_WORDS[COMP_CWORD]} line=' ' word= offer=\n"
     "    for word in \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"; do\n"
     "        [[ $word == = ]] || line+=\"$word \"\n"
     "    done\n"
     "    [[ $cur == = ]] && cur= word==\n"
     "    [[ $cur == -* ]] && line+=-\n"
     "    case $line in\n",
     "    ' ", "'*'", "') offer='", "' ;;\n",
     "    esac\n"
     "    [[ $word == = && $offer == *--help* ]] && offer='true false'\n"
     "    case $offer in\n"
     "    DIR) mapfile -t COMPREPLY < <(compgen -d -- \"$cur\") ;;\n"
     "    FILE) mapfile -t COMPREPLY < <(compgen -f -- \"$cur\") ;;\n"
     "    *) mapfile -t COMPREPLY < <(compgen -W \"$offer\" -- \"$cur\") ;;\n"
     "    esac\n"
     "}\n"
     "complete -o filenames -F _chorad chorad\n"},
    {"zsh",
     "#compdef chorad\n"
     "_chorad() {\n"
     "    local line=' ' word offer\n"
     "    for word in \"${(@)words[2,CURRENT-1]}\"; do line+=\"$word \"; done\n"
     "    compset -P 1 '--*=' && line+=\"${IPREFIX%=} \"\n"
     "    [[ $PREFIX == -* ]] && line+=-\n"
     "    case $line in\n",
     "    ' ", "'*'", "') offer='", "' ;;\n",
     "    esac\n"
     "    [[ -n $IPREFIX && $offer == *--help* ]] && offer='true false'\n"
     "    case $offer in\n"
     "    DIR) _files -/ ;;\n"
     "    FILE) _files ;;\n"
     "    *) compadd -- ${=offer} ;;\n"
     "    esac\n"
     "}\n"
     "if [[ $funcstack[1] == _chorad ]]; then\n"
     "    _chorad \"$@\"\n"
     "else\n"
     "    (($+functions[compdef])) || { autoload -Uz compinit && compinit -i "
     "}\n"
     "    compdef _chorad chorad\n"
     "fi\n"},
    {"fish",
     "function __chorad_complete\n"
     "    set -l cur (commandline -ct)\n"
     "    set -l flag (string match -r -- '^--[^=]*(?==)' \"$cur\")\n"
     "    set -l prefix (string match -r -- '^--[^=]*=' \"$cur\")\n"
     "    set cur (string replace -r -- '^--[^=]*=' '' \"$cur\")\n"
     "    set -l words (commandline -opc)[2..-1] $flag\n"
     "    set -l line (string join -- ' ' '' $words '')\n"
     "    set -l offer\n"
     "    string match -q -- '-*' \"$cur\"; and set line \"$line-\"\n"
     "    switch \"$line\"\n",
     "    case ' ", "*", "'; set offer '", "'\n",
     "    end\n"
     "    test -n \"$flag\"; and string match -q -- '*--help*' \"$offer\"\n"
     "    and set offer 'true false'\n"
     "    switch \"$offer\"\n"
     "    case DIR; set words (__fish_complete_directories \"$cur\" '')\n"
     /* __chorad_file is not a command, so fish applies its default file
      * completion, which handles quotes and "~". */
     "    case FILE; set words (complete -C \"__chorad_file $cur\")\n"
     "    case '*'; set words (string split -n -- ' ' \"$offer\")\n"
     "    end\n"
     "    string join -- \\n \"$prefix\"$words\n"
     "end\n"
     "complete -c chorad -f -a '(__chorad_complete)'\n"},
};

/* Prints a case that matches a line that begins with `start` and ends with
 * `end`. If `end` is NULL, it matches only `start` itself. A '|' in the offer
 * separates words, as a blank does. */
static void print_case(const struct shell *shell, const char *start,
                       const char *end, const char *offer)
{
    (void)printf("%s%s%s%s%s", shell->open, start,
                 end != NULL ? shell->any : "", end != NULL ? end : "",
                 shell->offer);
    for (; *offer != '\0'; offer++)
        (void)putchar(*offer == '|' ? ' ' : *offer);
    (void)fputs(shell->close, stdout);
}

static const char *list_text(struct buf *list)
{
    *buf_reserve(list, 1) = '\0';
    return (const char *)list->data;
}

/* Adds the flag to the list, and prints the cases of its value if it has one. */
static void add_flag(const struct shell *shell, const char *start,
                     const struct flag *flag, struct buf *list)
{
    const char letter[] = {'-', flag->letter, ' ', '\0'};
    const char *offer = flag->value;
    size_t at = list->len;

    buf_printf(list, "--%s ", flag->name);
    if (offer == NULL)
        return;
    if (strcmp(offer, "DIR") != 0 && strcmp(offer, "FILE") != 0 &&
        strchr(offer, '|') == NULL)
        offer = "";
    print_case(shell, start, list_text(list) + at, offer);
    if (flag->letter != 0)
        print_case(shell, start, letter, offer);
}

/* Prints the cases for the values of the server's flags, and adds the flags to
 * the list. */
static void add_server_flags(const struct shell *shell, const char *start,
                             struct buf *list)
{
    struct flag flag = {0};

    for (size_t i = 0; (flag.name = config_flag_name(i, &flag.value)) != NULL;
         i++)
        add_flag(shell, start, &flag, list);
}

static void print_command_cases(const struct shell *shell,
                                const struct command *command)
{
    char *start = mem_printf("%s ", command->name);
    const char *args = command->args;
    struct buf flags = {0};
    struct flag_table table;

    flags_expand(command->flags, &table);
    for (size_t i = 0; i < table.count; i++)
        add_flag(shell, start, &table.rows[i], &flags);
    if (strstr(args, "<server flag>") != NULL || table.has_server_flags)
        add_server_flags(shell, start, &flags);
    print_case(shell, start, "-", list_text(&flags));
    if (strchr(args, '|') != NULL)
        print_case(shell, start, NULL, args);
    print_case(shell, start, "",
               strstr(args, "<file") != NULL ||
                       strstr(args, "<report") != NULL ||
                       strstr(args, "<plan") != NULL
                   ? "FILE"
                   : list_text(&flags));
    buf_close(&flags);
    free(start);
}

/* Prints the cases that complete command names after the text `before`. */
static void print_word_cases(const struct shell *shell, const char *before)
{
    struct buf firsts = {0};
    struct buf seconds = {0};

    for (size_t i = 0; i < tool_command_count; i++) {
        const char *name = tool_commands[i]->name;
        const char *second = command_second_word(tool_commands[i]);
        const char *next =
            i + 1 < tool_command_count ? tool_commands[i + 1]->name : "";
        size_t len = strcspn(name, " ");
        char *start;

        if (second != NULL)
            buf_printf(&seconds, "%s ", second);
        if (strcspn(next, " ") == len && strncmp(name, next, len) == 0)
            continue;
        buf_printf(&firsts, "%.*s ", (int)len, name);
        start = mem_printf("%s%.*s ", before, (int)len, name);
        if (seconds.len > 0)
            print_case(shell, start, NULL, list_text(&seconds));
        seconds.len = 0;
        free(start);
    }
    print_case(shell, before, NULL, list_text(&firsts));
    buf_close(&firsts);
    buf_close(&seconds);
}

static void print_script(const struct shell *shell)
{
    struct buf flags = {0};

    (void)fputs(shell->head, stdout);
    print_word_cases(shell, "");
    print_word_cases(shell, "help ");
    for (size_t i = 0; i < tool_command_count; i++)
        print_command_cases(shell, tool_commands[i]);
    add_server_flags(shell, "", &flags);
    buf_printf(&flags, "--help");
    print_case(shell, "-", "", list_text(&flags));
    (void)fputs(shell->tail, stdout);
    buf_close(&flags);
}

static int completion_run(const struct invocation *call)
{
    for (size_t i = 0; i < sizeof(shells) / sizeof(shells[0]); i++) {
        if (strcmp(call->args[0], shells[i].name) == 0) {
            print_script(&shells[i]);
            return EXIT_OK;
        }
    }
    (void)fprintf(stderr,
                  "Error: no completion for \"%s\"; use bash, zsh or fish\n",
                  call->args[0]);
    return EXIT_BAD_USAGE;
}

static const char completion_help[] =
    "To enable completion in the current shell, run one of:\n"
    "  source <(chorad completion bash)\n"
    "  source <(chorad completion zsh)\n"
    "  chorad completion fish | source";

const struct command completion_command = {
    .name = "completion",
    .args = "bash|zsh|fish",
    .min_args = 1,
    .max_args = 1,
    .brief = "print a shell completion script",
    .help = completion_help,
    .run = completion_run,
};
