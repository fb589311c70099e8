/* Parses a command line into the command's options, with getopt_long. */
#include "cmd/cli.h"

#include "chorad/base/spelling.h"
#include "chorad/config.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>

/* getopt returns this plus the row for a long flag. No short option's letter is that high. */
#define FIRST_LONG_CODE 256

struct getopt_tables {
    struct option longs[COMMAND_FLAGS_MAX + 1];
    char letters[2 * COMMAND_FLAGS_MAX + 1];
};

static void make_getopt_tables(const struct flag_table *flags,
                               struct getopt_tables *out)
{
    char *letters = out->letters;

    *out = (struct getopt_tables){0};
    for (size_t i = 0; i < flags->count; i++) {
        const struct flag *flag = &flags->rows[i];

        /* As in etcdutl, a boolean flag's value is optional. */
        out->longs[i] = (struct option){
            flag->name,
            flag->type == FLAG_IS_BOOL ? optional_argument : required_argument,
            NULL, FIRST_LONG_CODE + (int)i};
        if (flag->letter != 0) {
            *letters++ = flag->letter;
            if (flag->type != FLAG_IS_BOOL)
                *letters++ = ':';
        }
    }
}

static const struct flag *find_flag(const struct flag_table *flags, int code)
{
    if (code >= FIRST_LONG_CODE)
        return &flags->rows[code - FIRST_LONG_CODE];
    for (size_t i = 0; i < flags->count; i++)
        if (flags->rows[i].letter == code)
            return &flags->rows[i];
    return NULL;
}

static const char *expected_value(const struct flag *flag)
{
    return flag->type == FLAG_IS_BOOL   ? "true or false"
           : flag->type == FLAG_IS_LIST ? "at most 16 values"
           : flag->is_positive          ? "a positive integer"
                                        : "a non-negative integer";
}

static bool take_flag_default(const struct flag *flag, void *options)
{
    const char *value = flag->variable != NULL ? getenv(flag->variable) : NULL;

    if (flag->fallback != NULL)
        (void)flag_store(flag, options,
                         (struct flag_text){flag->fallback, FLAG_FROM_DEFAULT});
    if (value == NULL || value[0] == '\0' ||
        flag_store(flag, options,
                   (struct flag_text){value, FLAG_FROM_VARIABLE}))
        return true;
    (void)fprintf(stderr, "Error: %s must be %s\n", flag->variable,
                  expected_value(flag));
    return false;
}

/* Stores the flag that getopt has just returned as `code`. */
static bool take_given_flag(const struct flag *flag, int code, void *options)
{
    const char *value = optarg != NULL ? optarg : "true";

    /* etcdutl accepts -w=table, but getopt leaves the "=" in the value. */
    if (code == flag->letter && value[0] == '=')
        value++;
    if (flag_store(flag, options,
                   (struct flag_text){value, FLAG_FROM_COMMAND_LINE}))
        return true;
    (void)fprintf(stderr, "Error: invalid value \"%s\" for --%s: expected %s\n",
                  value, flag->name, expected_value(flag));
    return false;
}

/* Takes the long flag that getopt has just found unknown, if the server has it.
 * The server's flags are not in getopt's table, where they would make
 * abbreviations of the command's own flags ambiguous. A missing value is
 * recorded as "true" for a boolean flag, and otherwise as NULL. */
static bool take_server_flag(char *argv[], struct server_flags *out)
{
    const char *word = argv[optind - 1] + strlen("--");
    size_t len = strcspn(word, "=");
    const char *value = word[len] == '=' ? word + len + 1 : NULL;
    const char *name;
    const char *form;

    for (size_t i = 0; (name = config_flag_name(i, &form)) != NULL; i++)
        if (strncmp(name, word, len) == 0 && name[len] == '\0')
            break;
    if (name == NULL || out->count == SERVER_FLAGS_MAX)
        return false;
    if (value == NULL && form == NULL)
        value = "true";
    else if (value == NULL && argv[optind] != NULL)
        value = argv[optind++];
    out->items[out->count++] = (struct server_flag){name, value};
    return true;
}

/* Reports the error for which getopt has returned '?'. */
static void report_bad_flag(const struct command *command,
                            const struct flag_table *flags, char *argv[])
{
    const struct flag *flag = optopt != 0 ? find_flag(flags, optopt) : NULL;
    const char *word = argv[optind];
    struct spelling search = {0};
    const char *name;
    const char *form;
    char *typed;

    if (flag != NULL) {
        (void)fprintf(stderr, "Error: --%s requires a value: %s\n", flag->name,
                      flag->value);
        return;
    }
    /* optind is already past the word, unless getopt stopped at a letter inside
     * it. */
    if (optopt == 0 || word == NULL || word[0] != '-' || word[1] != optopt)
        word = argv[optind - 1];
    /* The value after "=" is not printed, because it may be a password. */
    typed = mem_printf("%.*s", (int)strcspn(word, "="), word);
    search.typed = typed + strspn(typed, "-");
    for (size_t i = 0; i < flags->count; i++)
        spelling_consider(&search, flags->rows[i].name,
                          strlen(flags->rows[i].name));
    for (size_t i = 0;
         flags->has_server_flags && (name = config_flag_name(i, &form)) != NULL;
         i++)
        spelling_consider(&search, name, strlen(name));
    /* For an unknown short option, only its letter is printed, unless the word
     * spells a known flag. The rest of the word, as in -pSECRET, or the
     * previous word may be a password. */
    if (optopt != 0 && (word[0] != '-' || word[1] != optopt))
        search.name = NULL;
    if (optopt != 0 && (search.name == NULL || search.cost > 0)) {
        free(typed);
        typed = mem_printf("-%c", optopt);
    }
    (void)fprintf(stderr, "Error: unknown flag %s for \"chorad %s\".", typed,
                  command->name);
    if (search.name != NULL)
        (void)fprintf(stderr, " Did you mean --%s?", search.name);
    else if (flags->has_server_flags && strstr(typed, "-experimental-") != NULL)
        (void)fputs(" Omit \"experimental-\", or use --feature-gates.", stderr);
    (void)fputc('\n', stderr);
    free(typed);
}

bool command_parse(const struct command *command, int argc, char *argv[],
                   struct invocation *call)
{
    /* The extra byte gives a command without options a valid pointer. */
    char *options = mem_zalloc(command->options_size + 1);
    struct getopt_tables tables;
    struct flag_table flags;
    int code;

    *call = (struct invocation){.options = options};
    flags_expand(command->flags, &flags);
    for (size_t i = 0; i < flags.count; i++)
        if (!take_flag_default(&flags.rows[i], options))
            return false;
    make_getopt_tables(&flags, &tables);
    /* In glibc, optind = 0 resets all of getopt's state. */
    optind = 0;
    opterr = 0;
    while ((code = getopt_long(argc, argv, tables.letters, tables.longs,
                               NULL)) != -1) {
        const struct flag *flag = find_flag(&flags, code);
        bool is_help = flag == &flags.rows[flags.count - 1];

        if (flag == NULL && optopt == 0 && flags.has_server_flags &&
            take_server_flag(argv, (void *)(options + flags.server_flags_at)))
            continue;
        if (flag == NULL) {
            report_bad_flag(command, &flags, argv);
            return false;
        }
        if (!take_given_flag(flag, code,
                             is_help ? (void *)&call->wants_help : options))
            return false;
    }
    call->args = argv + optind;
    call->n_args = argc - optind;
    return true;
}
