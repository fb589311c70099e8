/* Parses the command line as Go's flag package does: one or two dashes, a value
 * after "=" or in the next word, and booleans without a value. getopt_long
 * cannot do this. */
#include "internal.h"

#include "chorad/base/quote.h"
#include "flags.h"
#include "mistakes.h"
#include "sources.h"

#include <stdlib.h>
#include <string.h>

struct args {
    int argc;
    char *const *argv;
    int next;
};

static enum config_action refuse_flag_value(const struct flag *flag,
                                            const char *value,
                                            struct errmsg *msg,
                                            struct errmsg *why)
{
    char *quoted = quote_text(value);

    if (flag_is_bool(flag))
        err_set(msg, ERR_INVALID, "invalid boolean value %s for -%s: %s",
                quoted, flag->name, why->text);
    else
        err_set(msg, ERR_INVALID, "invalid value %s for flag -%s: %s", quoted,
                flag->name, why->text);
    free(quoted);
    return CONFIG_BAD_USAGE;
}

/* Consumes the next flag and returns its text after the dashes, or NULL at the
 * end of the flags. */
static const char *flag_text(struct args *args)
{
    const char *arg;

    /* The flags end at "--", at "-" and at the first word without a leading
     * dash. */
    if (args->next >= args->argc)
        return NULL;
    arg = args->argv[args->next];
    if (arg[0] != '-' || arg[1] == '\0')
        return NULL;
    args->next++;
    if (arg[1] != '-')
        return arg + 1;
    return arg[2] == '\0' ? NULL : arg + 2;
}

/* Reads one flag, and its value if it needs one. */
static enum config_action read_argument(struct args *args, const char *text,
                                        struct config *config,
                                        struct errmsg *msg)
{
    size_t len = strcspn(text, "=");
    const char *value = text[len] == '=' ? text + len + 1 : NULL;
    const struct flag *flag;
    struct errmsg why = {0};

    /* Three dashes, or a value without a name. */
    if (text[0] == '-' || text[0] == '=') {
        err_set(msg, ERR_INVALID, "bad flag syntax: %s",
                args->argv[args->next - 1]);
        return CONFIG_BAD_USAGE;
    }
    flag = flag_find(text, len);
    if (flag == NULL) {
        /* -help and -h are not in the flag table, so that ETCD_HELP has no
         * effect. */
        if ((len == 4 && strncmp(text, "help", 4) == 0) ||
            (len == 1 && text[0] == 'h'))
            return CONFIG_PRINT_HELP;
        config->unknown_arg = args->argv[args->next - 1];
        err_set(msg, ERR_INVALID, "flag provided but not defined: -%.*s",
                (int)len, text);
        return CONFIG_BAD_USAGE;
    }
    /* As in Go, a boolean flag never takes the next word as its value: in
     * "--flag false", "false" is a separate argument. */
    if (value == NULL && flag_is_bool(flag))
        value = "true";
    if (value == NULL && args->next < args->argc)
        value = args->argv[args->next++];
    if (value == NULL) {
        err_set(msg, ERR_INVALID, "flag needs an argument: -%s", flag->name);
        return CONFIG_BAD_USAGE;
    }
    mistake_check_value(config, "flag", flag->name, value);
    if (flag_set(flag, config, value, &why) < 0)
        return refuse_flag_value(flag, value, msg, &why);
    /* The flag counts as set even if it has the default value, so an
     * environment variable for the same flag still conflicts with it. */
    config->set[flag_index(flag)] = true;
    return CONFIG_RUN;
}

enum config_action args_read(int argc, char *const argv[],
                             struct config *config, struct errmsg *msg)
{
    struct args args = {argc, argv, 1};
    const char *text;

    /* The etcd binary has these two subcommands, which chorad does not
     * implement. */
    if (argc > 1 && (strcmp(argv[1], "gateway") == 0 ||
                     strcmp(argv[1], "grpc-proxy") == 0)) {
        err_set(msg, ERR_UNSUPPORTED,
                "\"%s\" is not supported; use the etcd binary for this command",
                argv[1]);
        return CONFIG_NOT_SUPPORTED;
    }
    while ((text = flag_text(&args)) != NULL) {
        enum config_action action = read_argument(&args, text, config, msg);

        if (action != CONFIG_RUN)
            return action;
    }
    /* Like etcd, the server takes only flags. Ignoring other words would hide a
     * forgotten dash. */
    if (args.next < argc) {
        char *quoted = quote_text(argv[args.next]);

        config->unknown_arg = argv[args.next];
        err_set(msg, ERR_INVALID,
                "%s is not a valid flag\nA flag begins with --, and a boolean "
                "flag takes its value after \"=\".",
                quoted);
        free(quoted);
        return CONFIG_BAD_SETTING;
    }
    return config->version ? CONFIG_PRINT_VERSION : CONFIG_RUN;
}
