/* Reads the server's flags that "cluster init" and "join" were given, and checks
 * a new member's settings with the server's own parser. */
#include "cmd/cluster/host.h"

#include "chorad/base/quote.h"
#include "chorad/config.h"

#include <fnmatch.h>
#include <stdlib.h>

const char *server_flag_refusal(const char *name)
{
    static const char *const refusals[][2] = {
        {"name", "the command sets it"},
        {"@(listen-@(client|peer|join)|advertise-client|initial-advertise-peer)"
         "-urls",
         "it follows from --host and --port"},
        {"@(initial-cluster*|discovery-*|bootstrap-require-all|force-new-"
         "cluster)",
         "the command creates or joins the cluster itself"},
        {"?(peer-)@(?(client-)@(cert|key)-file|trusted-ca-file|client-cert-"
         "auth|auto-tls)",
         "a managed cluster issues and requires its own certificates; to use "
         "another CA, set the hosts up by hand"},
        {"@(client|peer)-cert-allowed-*",
         "it would reject the certificates that the members use among "
         "themselves"},
        {"cluster-dir", "it follows from --dir"},
        {"config-file", "the server would ignore the settings that the command "
                        "writes; pass the file's settings as flags"},
        {"version", "it is not a setting"},
    };

    for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++)
        if (fnmatch(refusals[i][0], name, FNM_EXTMATCH) == 0)
            return refusals[i][1];
    return NULL;
}

int server_flag_add(const struct server_flag *flag, struct env_list *out,
                    struct errmsg *msg)
{
    const char *refusal = server_flag_refusal(flag->name);
    const char *earlier = env_list_get(out, flag->name);
    char *value;

    if (refusal != NULL)
        return err_set(msg, ERR_INVALID, "--%s is not accepted: %s", flag->name,
                       refusal);
    if (flag->value == NULL)
        return err_set(msg, ERR_INVALID, "--%s requires a value", flag->name);
    if (!quote_is_printable(bytes_of_string(flag->value)))
        return err_set(msg, ERR_INVALID,
                       "the value of --%s has a line break or another "
                       "unprintable character",
                       flag->name);
    /* As in the server, repeated feature gates add up. A size loses its unit,
     * so that an older release can read the settings after a rollback. */
    value = earlier != NULL && strcmp(flag->name, "feature-gates") == 0
                ? mem_printf("%s,%s", earlier, flag->value)
                : config_flag_plain_value(flag->name, flag->value);
    env_list_set(out, flag->name, value);
    free(value);
    return 0;
}

int server_flags_check_compaction(const struct env_list *given,
                                  struct errmsg *msg)
{
    const char *mode = env_list_get(given, "auto-compaction-mode");

    if (mode == NULL || strcmp(mode, "revision") != 0 ||
        env_list_get(given, "auto-compaction-retention") != NULL)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "--auto-compaction-mode=revision requires a number of "
                   "revisions as --auto-compaction-retention");
}

int server_flags_read(const struct server_flags *flags, struct env_list *out,
                      struct errmsg *msg)
{
    struct env_list alone = {0};
    struct config config;
    int err = 0;

    for (size_t i = 0; i < flags->count && err == 0; i++)
        err = server_flag_add(&flags->items[i], out, msg);
    if (err == 0)
        err = server_flags_check_compaction(out, msg);
    if (err < 0)
        return err;
    /* The heartbeat interval and the election timeout are checked against each
     * other, and join may yet copy one of them. So they are left out here. */
    for (size_t i = 0; i < out->count; i++)
        if (fnmatch("@(heartbeat-interval|election-timeout)",
                    out->items[i].name, FNM_EXTMATCH) != 0)
            env_list_set(&alone, out->items[i].name, out->items[i].value);
    err = server_flags_load(&alone, &config, msg);
    config_close(&config);
    env_list_close(&alone);
    return err;
}

void server_flags_add_defaults(struct env_list *settings)
{
    env_list_set(settings, "auto-rejoin", "true");
    env_list_set(settings, "auto-compaction-retention", "1h");
}

int server_flags_load(const struct env_list *settings, struct config *config,
                      struct errmsg *msg)
{
    char **argv = mem_zalloc((settings->count + 3) * sizeof(*argv));
    enum config_action action;
    int argc = 0;

    argv[argc++] = mem_strdup("chorad");
    argv[argc++] = mem_strdup("--name=member");
    for (size_t i = 0; i < settings->count; i++)
        if (settings->items[i].value[0] != '\0')
            argv[argc++] = mem_printf("--%s=%s", settings->items[i].name,
                                      settings->items[i].value);
    action = config_load(argc, argv, (char *[]){NULL}, config, msg);
    while (argc > 0)
        free(argv[--argc]);
    free(argv);
    return action == CONFIG_RUN ? 0 : ERR_INVALID;
}
