/* Finds the command that the command line names, and runs it. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/quote.h"
#include "chorad/base/spelling.h"
#include "cmd/image.h"
#include "cmd/member_defaults.h"

#include <stdlib.h>
#include <string.h>

static bool command_begins(const struct command *command, const char *word)
{
    size_t len = strcspn(command->name, " ");

    return strncmp(command->name, word, len) == 0 && word[len] == '\0';
}

/* Returns the command that the first one or two of `n` words name, or NULL. */
static const struct command *find_command(int n, char *words[])
{
    bool has_second = n > 1 && words[1][0] != '-';
    bool has_siblings =
        false; /* "certs renw" is not "certs" with an argument */

    for (size_t i = 0; i < tool_command_count; i++) {
        const struct command *command = tool_commands[i];
        const char *second = command_second_word(command);

        if (!command_begins(command, words[0]))
            continue;
        if (second != NULL)
            has_siblings = true;
        if (second != NULL
                ? has_second && strcmp(words[1], second) == 0
                : !(has_second && has_siblings) || command->max_args > 0)
            return command;
    }
    return NULL;
}

static bool is_etcdutl(const char *program)
{
    return strcmp(basename(program), "etcdutl") == 0;
}

/* Returns how many words the flag in `word` takes, including itself. 0: it is unknown. */
static int count_flag_words(const char *word)
{
    size_t len = strcspn(word, "=");
    struct flag flag;

    if (word[0] != '-' || len < 2)
        return 0;
    if (word[1] == '-' && commands_find_flag(word + 2, len - 2, &flag))
        return flag.type == FLAG_IS_BOOL || word[len] == '=' ? 1 : 2;
    /* A word with one leading dash and another dash in its name is a server
     * flag: -wal-dir is not -w with the value "al-dir". */
    if (memchr(word + 1, '-', len - 1) == NULL &&
        commands_find_letter(word[1], &flag))
        return flag.type == FLAG_IS_BOOL || word[2] != '\0' ? 1 : 2;
    return 0;
}

/* Returns the index of the first word, from argv[at] on, that is neither a flag of any
 * command nor the value of one. It is argc or more if there is no such word. */
static int skip_flags(int argc, char *const argv[], int at)
{
    for (int words = 1; at < argc && words > 0; at += words)
        words = count_flag_words(argv[at]);
    return at;
}

bool tool_knows(int argc, char *argv[])
{
    int at = skip_flags(argc, argv, 1);

    /* The server takes only flags. So the line is a command if, after any
     * command flags, it has the first word of a command's name. */
    for (size_t i = 0; i < tool_command_count && at < argc; i++)
        if (command_begins(tool_commands[i], argv[at]))
            return true;
    return argc > 0 && is_etcdutl(argv[0]);
}

/* etcdutl accepts flags before and between the words of a command, as in
 * "--data-dir DIR snapshot restore FILE". This moves the first two words to the front. */
static void move_command_to_front(int argc, char *argv[])
{
    for (int to = 1; to <= 2; to++) {
        int from = skip_flags(argc, argv, to);
        char *word;

        if (from >= argc || argv[from][0] == '-')
            return;
        word = argv[from];
        memmove(argv + to + 1, argv + to, (size_t)(from - to) * sizeof(*argv));
        argv[to] = word;
    }
}

static const char *argument_rule(const struct command *command)
{
    if (command->max_args == 0)
        return "takes no arguments besides flags";
    if (command->min_args == 0)
        return "takes at most one argument";
    if (command->min_args == 2)
        return "requires exactly two arguments";
    return command->max_args == 1 ? "requires exactly one argument"
                                  : "requires at least one argument";
}

static void print_quoting_advice(const struct command *command,
                                 const char *options)
{
    struct flag_table flags;

    flags_expand(command->flags, &flags);
    for (size_t i = 0; i < flags.count; i++) {
        const struct flag *flag = &flags.rows[i];

        if (flag->quoting_advice != NULL &&
            *(const char *const *)(const void *)(options + flag->at) != NULL)
            (void)fprintf(stderr, " %s", flag->quoting_advice);
    }
}

/* An extra argument is usually the rest of a value whose quotes a shell has removed. */
static int report_argument_count(const struct command *command,
                                 const struct invocation *call)
{
    char *extra;

    (void)fprintf(stderr, "Error: %s %s", command->name,
                  argument_rule(command));
    if (call->n_args < command->min_args) {
        (void)fprintf(stderr, ": %s\n", command->args);
        return EXIT_BAD_USAGE;
    }
    if (command->has_secret_args) {
        (void)fprintf(stderr, ", but got %d.\n", call->n_args);
        return EXIT_BAD_USAGE;
    }
    extra = quote_shell_text(bytes_of_string(call->args[command->max_args]));
    (void)fprintf(stderr,
                  ", so %s is unexpected. A value with blanks needs quotes, "
                  "and a second pair of them after ssh.",
                  extra);
    print_quoting_advice(command, call->options);
    (void)fputc('\n', stderr);
    free(extra);
    return EXIT_BAD_USAGE;
}

static int run_for_member(const struct command *command,
                          struct invocation *call, bool as_etcdutl)
{
    struct member_settings *member =
        as_etcdutl ? NULL : member_defaults_find(command, call->options);
    struct errmsg msg = {""};
    struct arena arena = {0};
    int code;

    call->member = member;
    if (member_defaults_apply(command, call, &arena, &msg) < 0)
        code = tool_fail(&msg);
    else if (command->skips_member_defaults)
        code = command->run(call);
    else
        code = image_run_command(
            command->run, call,
            flags_find_shared(command->flags, call->options, data_dir_flags));
    arena_close(&arena);
    member_settings_free(member);
    return code;
}

static int run_command(const struct command *command, int argc, char *argv[])
{
    int words = command_second_word(command) != NULL ? 2 : 1;
    struct invocation call;
    int code = EXIT_OK;

    if (!command_parse(command, argc - words, argv + words, &call)) {
        (void)fprintf(stderr, "see chorad %s --help\n", command->name);
        code = EXIT_BAD_USAGE;
    } else if (call.wants_help) {
        help_print(stdout, command);
    } else if (call.n_args < command->min_args ||
               call.n_args > command->max_args) {
        code = report_argument_count(command, &call);
    } else {
        code = run_for_member(command, &call, is_etcdutl(argv[0]));
    }
    free(call.options);
    return code;
}

/* Handles words that name no command: lists the commands that begin with the first.
 * `asked`: the user has asked for help. */
static int list_family(int n, char *words[], bool asked)
{
    struct spelling search = {.typed = n > 1 ? words[1] : ""};
    bool is_help = strcmp(search.typed, "--help") == 0 ||
                   strcmp(search.typed, "-h") == 0 ||
                   strcmp(search.typed, "help") == 0 || (asked && n == 1);
    struct buf list = {0};

    for (size_t i = 0; i < tool_command_count; i++) {
        const struct command *command = tool_commands[i];
        const char *second = command_second_word(command);

        if (!command_begins(command, words[0]))
            continue;
        buf_printf(&list, "chorad %s %s\n    %s\n", command->name,
                   command->args, command->brief);
        if (second != NULL)
            spelling_consider(&search, second, strlen(second));
    }
    if (list.len == 0) {
        tool_report_unknown(words[0]);
        return EXIT_BAD_USAGE;
    }
    if (n > 1 && !is_help) {
        (void)fprintf(stderr,
                      "Error: unknown command \"%s\" for \"chorad %s\".",
                      words[1], words[0]);
        if (search.name != NULL)
            (void)fprintf(stderr, " Did you mean \"chorad %s %s\"?", words[0],
                          search.name);
        (void)fputc('\n', stderr);
    }
    (void)fwrite(list.data, 1, list.len, is_help ? stdout : stderr);
    buf_close(&list);
    return is_help ? EXIT_OK : EXIT_BAD_USAGE;
}

static int help_run(const struct invocation *call)
{
    const struct command *command;

    if (call->n_args == 0) {
        tool_print_help(stdout);
        return EXIT_OK;
    }
    command = find_command(call->n_args, call->args);
    if (command == NULL)
        return list_family(call->n_args, call->args, true);
    help_print(stdout, command);
    return EXIT_OK;
}

const struct command help_command = {
    .name = "help",
    .args = "[<command>]",
    .max_args = 2,
    .brief = "print the help of chorad or of a command",
    .run = help_run,
};

int tool_main(int argc, char *argv[])
{
    const struct command *command;

    /* The modules' informational lines are noise for a command, whose output
     * may be read by a program. */
    log_set_level(LOG_WARN);
    log_set_json(false);
    move_command_to_front(argc, argv);
    /* The command can be missing only if the program was started under the name
     * etcdutl; see tool_knows. */
    if (argc == 2 && strcmp(argv[1], "--version") == 0)
        return version_command.run(NULL);
    if (argc == 1 || strcmp(argv[1], "--help") == 0 ||
        strcmp(argv[1], "-h") == 0)
        return help_run(&(struct invocation){0});
    if (argv[1][0] == '-')
        return tool_misuse("the command is missing, or a flag before it is "
                           "unknown; see \"etcdutl help\"");
    command = find_command(argc - 1, argv + 1);
    return command != NULL ? run_command(command, argc, argv)
                           : list_family(argc - 1, argv + 1, false);
}
