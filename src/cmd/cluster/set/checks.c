/* Checks that "chorad cluster set" would not harm the running cluster. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/size.h"
#include "server/next_start.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define EDITS_SERIES "\nchorad_problem_info{kind=\"settings-changed\",text=\""
/* A new quota must leave this much room. */
#define QUOTA_USED_MAX 0.9
/* The member checks its settings file more often than this. */
#define SETTINGS_CHECK_S 3

/* Turns the result of a check for implausible values into a warning if --force is given. */
static int judge_harm(struct set_command *set, int err,
                      const struct errmsg *harm, struct errmsg *msg)
{
    if (err == 0)
        return 0;
    if (!set->options->force)
        return err_set(msg, ERR_INVALID, "%s (--force sets it anyway)",
                       harm->text);
    (void)fprintf(stderr, "Warning: %s.\n", harm->text);
    set->is_unverified = true;
    return 0;
}

/* The server ignores some variables that may be meant for another program, but refuses the same
 * value in a flag. A valid value that waits for another setting, as those of the backup do for
 * its URL, passes. */
static int check_ignored_value(struct set_command *set,
                               const struct env_entry *given,
                               struct errmsg *msg)
{
    struct env_list alone = {0};
    struct errmsg harm;
    struct config config;
    int err;

    if (strcmp(given->name, "backup-url") == 0)
        return err_set(msg, ERR_INVALID,
                       "--backup-url must begin with file:// or s3://, or no "
                       "backups are taken");
    env_list_set(&alone, given->name, given->value);
    err = server_flags_load(&alone, &config, msg);
    if (err == 0)
        err = judge_harm(set, plausible_check_flag(&config, given->name, &harm),
                         &harm, msg);
    if (err == 0)
        (void)fprintf(
            stderr, "Warning: --%s has no effect until --%s is set.\n",
            given->name,
            strstr(given->name, "console") != NULL ? "listen-console-urls"
                                                   : "backup-url");
    config_close(&config);
    env_list_close(&alone);
    return err;
}

static bool had_harmful_value(const struct set_command *set)
{
    struct errmsg ignored;
    struct config config;
    bool is_loaded =
        next_start_parse(&set->old.variables, &config, &ignored) == 0;
    bool had = false;

    for (size_t i = 0; i < set->given.count && is_loaded; i++)
        had |= plausible_check_flag(&config, set->given.items[i].name,
                                    &ignored) < 0;
    config_close(&config);
    return had;
}

/* The settings are parsed again, because config_settle has replaced some values. */
int set_check_values(struct set_command *set, struct errmsg *msg)
{
    struct errmsg harm;
    struct config config;
    int err = next_start_parse(&set->new.variables, &config, msg);

    for (size_t i = 0; i < set->given.count && err == 0; i++) {
        const struct env_entry *given = &set->given.items[i];

        if (given->value[0] != '\0' && !config_is_set(&config, given->name))
            err = check_ignored_value(set, given, msg);
    }
    if (err == 0)
        err = judge_harm(set, plausible_check(&config, &set->given, &harm),
                         &harm, msg);
    config_close(&config);
    set->corrects_harm =
        err == 0 && !set->is_unverified && had_harmful_value(set);
    return err;
}

/* A sole voter passes, because no restart of it could keep the cluster available. */
int set_check_quorum(const struct survey *survey, struct errmsg *msg)
{
    struct errmsg cause = {""};
    size_t voters = 0;
    size_t healthy = 0;

    for (size_t i = 0; i < survey->count; i++) {
        const struct surveyed_member *member = &survey->members[i];
        struct errmsg why = member->failure;

        if (member->is_self && !member->is_voter)
            return 0;
        voters += member->is_voter;
        if (member->is_self || !member->is_voter)
            continue;
        if (member->url != NULL && survey_probe(survey, member->url, &why) == 0)
            healthy++;
        else
            (void)err_set(&cause, 0, "Start %s first, which is not healthy: %s",
                          member->name, why.text);
    }
    if (voters == 1 || healthy > voters / 2)
        return 0;
    return err_set(msg, ERR_UNHEALTHY,
                   "a restart of %s would leave %zu of %zu voters, which is no "
                   "quorum. %s",
                   survey->host.name, healthy, voters,
                   cause.text[0] != '\0' ? cause.text
                                         : "Add a third voter first");
}

/* The quota of one member raises the NOSPACE alarm for all. */
int set_check_quota(struct set_command *set, struct errmsg *msg)
{
    double quota = (double)set->new.config.quota_backend_bytes;
    double largest = 0;
    char *size;

    if (env_list_get(&set->given, "quota-backend-bytes") == NULL ||
        quota <= 0 || survey_run(&set->survey, &(struct errmsg){""}) < 0)
        return 0;
    for (size_t i = 0; i < set->survey.count; i++) {
        const char *metrics = set->survey.members[i].metrics;
        double bytes =
            metrics != NULL ? survey_number(metrics, SET_DATABASE_SIZE) : 0;

        if (bytes > largest && bytes < 1e18)
            largest = bytes;
    }
    if (largest <= quota * QUOTA_USED_MAX)
        return 0;
    size = size_text((uint64_t)largest);
    (void)err_set(msg, ERR_NO_SPACE,
                  "the database has %s, so this quota would soon stop all "
                  "writes. Choose a larger one, or compact and defragment "
                  "first",
                  size);
    free(size);
    return ERR_NO_SPACE;
}

static bool is_given_variable(const struct set_command *set, const char *name)
{
    bool is_given = false;

    for (size_t i = 0; i < set->given.count && !is_given; i++) {
        char *variable = config_flag_variable(set->given.items[i].name);

        is_given = strcmp(variable, name) == 0;
        free(variable);
    }
    return is_given;
}

/* The member notices an edit, and its reversal, only at its next check of the file. */
static void await_settings_check(const char *path)
{
    struct stat status;

    if (stat(path, &status) == 0 &&
        llabs(clock_wall_s() - status.st_ctime) <= SETTINGS_CHECK_S)
        (void)sleep(SETTINGS_CHECK_S);
}

/* The restart would apply such an edit too, and the rollback would keep it. */
int set_check_other_edits(const struct set_command *set, struct errmsg *msg)
{
    char *metrics;
    char *names;
    int err = 0;

    await_settings_check(set->site.settings);
    names = metrics = survey_own_metrics(&set->survey, NULL);
    /* The series of earlier edits remain, with the value 0. */
    while (names != NULL && (names = strstr(names, EDITS_SERIES)) != NULL) {
        char *end;

        names += strlen(EDITS_SERIES);
        end = names + strcspn(names, "\"");
        if (strncmp(end, "\"} 1", strlen("\"} 1")) == 0) {
            *end = '\0';
            break;
        }
    }
    while (names != NULL && err == 0) {
        const char *name = strsep(&names, ", ");

        if (name[0] != '\0' && !is_given_variable(set, name))
            err = err_set(msg, ERR_INVALID,
                          "%s was edited in %s after the member started. Undo "
                          "that edit, and make it with this command instead",
                          name, set->site.settings);
    }
    free(metrics);
    return err;
}
