/* Implements "chorad cluster set", which changes the settings of this host's member.
 *
 * The command keeps no record of its progress. A repeated one compares the given flags with the
 * file and with the running member, and does what is left. */
#include "internal.h"

#include "chorad/base/spelling.h"
#include "chorad/base/units.h"

#include <fnmatch.h>
#include <stdlib.h>

/* ---- the arguments ---- */

static const char *change_refusal(const char *flag)
{
    static const char *const refusals[][2] = {
        {"@(name|cluster-dir)", "the member's certificates depend on it"},
        {"@(data|wal)-dir", "the member would start without its data; stop it, "
                            "move the directory, and edit the settings"},
        {"@(listen-@(client|peer|join)|advertise-client|initial-advertise-peer)"
         "-urls",
         "run \"chorad cluster set-address\" for a new address, or edit the "
         "settings"},
        {"@(initial-cluster*|discovery-*|bootstrap-require-all|force-new-"
         "cluster)",
         "it is only for creating a cluster"},
    };

    for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++)
        if (fnmatch(refusals[i][0], flag, FNM_EXTMATCH) == 0)
            return refusals[i][1];
    return server_flag_refusal(flag);
}

static int add_change(const struct server_flag *flag, struct env_list *given,
                      struct errmsg *msg)
{
    const char *refusal = change_refusal(flag->name);

    if (refusal != NULL)
        return err_set(msg, ERR_INVALID,
                       "this command does not change --%s: %s", flag->name,
                       refusal);
    return server_flag_add(flag, given, msg);
}

/* Accepts the name of a flag or of its variable. No message quotes the value, which may be a
 * secret. */
static int add_assignment(const char *word, struct env_list *given,
                          struct errmsg *msg)
{
    const char *equals = strchr(word, '=');
    char *typed = mem_printf("%.*s", (int)strcspn(word, "="), word);
    struct server_flag flag = {.value = equals != NULL ? equals + 1 : NULL};
    struct spelling search = {.typed = typed};
    const char *name;
    const char *form;
    int err;

    for (size_t i = 0; (name = config_flag_name(i, &form)) != NULL; i++) {
        char *variable = config_flag_variable(name);

        if (strcmp(typed, name) == 0 || strcmp(typed, variable) == 0)
            flag.name = name;
        spelling_consider(&search, name, strlen(name));
        free(variable);
    }
    if (flag.name != NULL && equals == NULL)
        err = err_set(msg, ERR_INVALID, "%s needs a value, as in %s=VALUE",
                      typed, typed);
    else if (flag.name != NULL)
        err = add_change(&flag, given, msg);
    else if (search.name != NULL)
        err = err_set(msg, ERR_INVALID,
                      "the server has no flag \"%.60s\". Did you mean %s?",
                      typed, search.name);
    else
        err = err_set(msg, ERR_INVALID,
                      "the server has no flag \"%.60s\"; see \"chorad --help\"",
                      typed);
    free(typed);
    return err;
}

static int read_changes(const struct invocation *call, struct set_command *set,
                        struct errmsg *msg)
{
    const struct server_flags *flags = &set->options->site.server_flags;
    int64_t timeout_s;
    int err = cluster_read_duration("--timeout", set->options->timeout, 1,
                                    &timeout_s, msg);

    set->timeout_ns = (uint64_t)timeout_s * NS_PER_S;
    for (size_t i = 0; i < flags->count && err == 0; i++)
        err = add_change(&flags->items[i], &set->given, msg);
    for (int i = 0; i < call->n_args && err == 0; i++)
        err = add_assignment(call->args[i], &set->given, msg);
    if (err == 0 && set->given.count == 0)
        return err_set(msg, ERR_INVALID,
                       "cluster set requires a setting, such as "
                       "quota-backend-bytes=8GiB");
    return err < 0 ? err : server_flags_check_compaction(&set->given, msg);
}

/* ---- the running members ---- */

/* Returns whether it has printed a line. */
static bool print_difference(const struct set_command *set,
                             const struct surveyed_member *member)
{
    size_t count = 0;

    if (!set_reports_settings(member->metrics)) {
        (void)printf("%s may differ: %s.\n", member->name,
                     member->metrics != NULL
                         ? "its release does not report its settings"
                         : member->failure.text);
        return true;
    }
    for (size_t i = 0; i < set->given.count; i++) {
        const char *flag = set->given.items[i].name;

        if (config_flag_scope(flag) == CONFIG_SCOPE_HOST ||
            set_runs_with_flag(set, member->metrics, flag))
            continue;
        if (count++ == 0)
            (void)printf("%s still differs in %s", member->name, flag);
        else
            (void)printf(", %s", flag);
    }
    if (count > 0)
        (void)puts(".");
    return count > 0;
}

/* `failure` is the error of survey_run, or NULL. */
static void print_other_hosts(const struct set_command *set,
                              const struct errmsg *failure)
{
    const struct survey *survey = &set->survey;
    bool is_cluster_wide = false;
    bool some_differ = false;

    for (size_t i = 0; i < set->given.count; i++)
        is_cluster_wide |=
            config_flag_scope(set->given.items[i].name) != CONFIG_SCOPE_HOST;
    if (!is_cluster_wide)
        return;
    if (failure != NULL) {
        (void)printf("The other hosts were not compared: %s.\n", failure->text);
        return;
    }
    for (size_t i = 0; i < survey->count; i++)
        if (!survey->members[i].is_self)
            some_differ |= print_difference(set, &survey->members[i]);
    if (some_differ)
        (void)puts("Run the same command there, one host at a time.");
    else if (survey->count > 1)
        (void)puts("No other host differs.");
}

static bool exceeds_quota(const struct set_command *set)
{
    double quota = (double)set->new.config.quota_backend_bytes;

    for (size_t i = 0; i < set->survey.count && quota > 0; i++) {
        const struct surveyed_member *member = &set->survey.members[i];

        if (member->is_self && member->metrics != NULL)
            return survey_number(member->metrics, SET_DATABASE_SIZE) >= quota;
    }
    return false;
}

static void print_result(struct set_command *set, bool has_restarted)
{
    const char *name = set->survey.host.name;
    struct errmsg why;
    int err = survey_run(&set->survey, &why);
    bool has_alarm = set_has_alarm(&set->survey);

    if (has_restarted && exceeds_quota(set))
        (void)printf("%s has restarted, but its database exceeds its quota, "
                     "so it refuses new data. Set a larger "
                     "quota-backend-bytes.\n",
                     name);
    else if (has_restarted && set->is_unverified)
        (void)printf("%s has restarted. Because of the warning above, check "
                     "that your clients still work with it.\n",
                     name);
    else if (has_restarted && has_alarm)
        (void)printf("%s has restarted with the new settings.\n", name);
    else if (has_restarted)
        (void)printf("%s is healthy with the new settings.\n", name);
    print_other_hosts(set, err < 0 ? &why : NULL);
    if (has_alarm)
        (void)puts("An alarm is active, so the cluster still refuses writes. "
                   "After the last host, run \"chorad doctor\", which prints "
                   "the command that disarms it.");
}

/* ---- the change ---- */

/* A URL with "@" can hold a password. */
static const char *describe_value(const char *value)
{
    if (value == NULL || value[0] == '\0')
        return "the default";
    return strchr(value, '@') != NULL ? "a hidden value" : value;
}

static void print_changes(const struct set_command *set)
{
    for (size_t i = 0; i < set->given.count; i++) {
        const struct env_entry *given = &set->given.items[i];
        char *name = config_flag_variable(given->name);
        char *result = config_flag_text(&set->new.config, given->name);
        const char *from =
            describe_value(env_list_get(&set->old.variables, name));
        const char *to = describe_value(given->value);
        bool names_default = given->value[0] == '\0' && result[0] != '\0';

        if (strcmp(from, to) != 0)
            (void)printf("Changing %s from %s to %s%s%s.\n", given->name, from,
                         to, names_default ? ", which is " : "",
                         names_default ? result : "");
        free(name);
        free(result);
    }
}

static int save_without_service(struct set_command *set, struct errmsg *msg)
{
    struct survey *survey = &set->survey;
    bool is_running = survey_self_is_running(survey);
    struct errmsg why;
    int err = set_save(set, &set->old, &set->new, msg);

    if (err < 0)
        return err;
    (void)printf("The settings are saved in %s. %s the member to apply them.\n",
                 set->site.settings, is_running ? "Restart" : "Start");
    (void)fflush(stdout);
    if (is_running &&
        (survey_run(survey, &why) < 0 || set_check_quorum(survey, &why) < 0))
        (void)fprintf(stderr, "Warning: %s.\n", why.text);
    return 0;
}

static int change_settings(struct set_command *set, struct errmsg *msg)
{
    const char *name = set->survey.host.name;
    int err = set_prepare(set, msg);

    if (err < 0)
        return err_wrap(msg, err, "nothing was changed");
    if (!set_changes_files(set) &&
        set_check_in_effect(set, &(struct errmsg){""}) == 0) {
        (void)printf("%s already runs with these settings.\n", name);
        print_result(set, false);
        return 0;
    }
    if (!set->options->force && set_check_quota(set, msg) < 0)
        return err_wrap(msg, ERR_INVALID,
                        "nothing was changed (--force sets it anyway)");
    print_changes(set);
    err = set->site.has_service ? set_restart(set, msg)
                                : save_without_service(set, msg);
    if (err == 0)
        print_result(set, set->site.has_service);
    return err;
}

static int cluster_set_run(const struct invocation *call)
{
    const struct set_options *options = call->options;
    struct set_command set = {.options = options};
    struct errmsg msg = {""};
    int err = read_changes(call, &set, &msg);

    if (err < 0) {
        env_list_close(&set.given);
        return tool_misuse(msg.text);
    }
    err = site_open_member(&set.site, &options->site, &msg);
    site_leave();
    if (err == 0)
        err = site_lock(&set.site, &msg);
    if (err == 0)
        err = survey_open(&set.survey, &set.site, &msg);
    if (err == 0)
        err = change_settings(&set, &msg);
    (void)fflush(stdout);
    survey_close(&set.survey);
    settings_version_close(&set.old);
    settings_version_close(&set.new);
    env_list_close(&set.given);
    site_close(&set.site);
    return err < 0 ? tool_fail(&msg) : EXIT_OK;
}

static const struct flag cluster_set_flags[] = {
    SKIP_BACKUP_CHECK_FLAG(set_options, skip_backup_check),
    {"timeout", FLAG_IN(set_options, timeout), "DURATION", "2m",
     "How long the member may take to restart and become healthy."},
    {"force", FLAG_IN(set_options, force), NULL, NULL,
     "Skip the checks of implausible values, the quorum, the quota and other\n"
     "edits, and do not wait for other hosts."},
    SITE_FLAG(set_options, site),
    SERVER_FLAGS(set_options, site.server_flags),
    FLAGS_END,
};

static const char cluster_set_help[] =
    "Takes the server's flags, as in quota-backend-bytes=8GiB. An empty value\n"
    "removes a setting. It checks the settings first, and restarts only if\n"
    "the other voters, if any, keep a quorum. If the member does not accept\n"
    "a write afterwards, or does not have the new values, it puts the old\n"
    "settings back. Run it on one host after another; it names the hosts\n"
    "that still differ. Without systemd, it saves the settings, and you\n"
    "restart the member. If the command is interrupted, run it again.";

const struct command cluster_set_command = {
    .name = "cluster set",
    .args = "<flag>=<value>...",
    .max_args = SERVER_FLAGS_MAX,
    .brief = "change this host's settings, and restart its member",
    .help = cluster_set_help,
    .flags = cluster_set_flags,
    .options_size = sizeof(struct set_options),
    .run = cluster_set_run,
};
