/* Restarts the member with new settings, and returns to the old ones if that fails. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <signal.h>

/* Outlasts the lock of a command that was killed. */
#define RESTART_LOCK_WAIT_NS (90 * NS_PER_S)

/* The members are read again under the lock, because the last holder has restarted one. */
static int lock_for_restart(struct set_command *set, uint64_t *until_ns,
                            struct errmsg *msg)
{
    uint64_t deadline_ns = clock_mono_ns() + RESTART_LOCK_WAIT_NS;
    struct survey *survey = &set->survey;
    struct errmsg reported = {""};
    int err;

    do {
        err = survey_run(survey, msg);
        if (err == 0)
            err = admin_lock_voters(survey->admin, until_ns, msg);
        if (err == ERR_AGAIN)
            retry_pause("Waiting: ", msg, &reported);
    } while (err == ERR_AGAIN && clock_mono_ns() < deadline_ns);
    if (err == 0 && *until_ns == 0 && survey->count > 1)
        (void)fputs("Warning: an alarm prevents the lock that keeps restarts "
                    "apart. Run this command on one host at a time.\n",
                    stderr);
    if (err == 0)
        err = survey_run(survey, msg);
    return err < 0 ? err : set_check_quorum(survey, msg);
}

static int restart_until_healthy(const struct set_command *set,
                                 struct errmsg *msg)
{
    uint64_t deadline_ns = clock_mono_ns() + set->timeout_ns;
    struct errmsg reported = {""};
    int err;

    (void)fflush(stdout);
    /* systemd would refuse the sixth start within 10 s, which may be the rollback's. */
    (void)service_systemctl("reset-failed", deadline_ns, msg);
    err = service_systemctl("restart", deadline_ns, msg);
    if (err < 0)
        return err;
    while ((err = survey_probe(&set->survey, NULL, msg)) < 0 &&
           clock_mono_ns() < deadline_ns)
        retry_pause("Waiting until the member is healthy: ", msg, &reported);
    return err;
}

static int roll_back(const struct set_command *set, struct errmsg *msg)
{
    const char *name = set->survey.host.name;
    struct errmsg why;

    (void)printf("The restart of %s has failed or was interrupted. Restarting "
                 "it with the old settings.\n",
                 name);
    if (set_save(set, &set->new, &set->old, &why) < 0)
        return err_wrap(msg, ERR_IO,
                        "cannot put the old settings back (%s), and the new "
                        "ones have failed",
                        why.text);
    if (restart_until_healthy(set, &why) < 0)
        return err_wrap(msg, ERR_UNHEALTHY,
                        "the old settings are back, but %s is not healthy with "
                        "them either; run \"chorad doctor\". With the new ones",
                        name);
    return err_wrap(msg, ERR_UNHEALTHY,
                    "%s is healthy again with the old settings. With the new "
                    "ones",
                    name);
}

static void continue_after_signal(int number)
{
    (void)number;
}

/* A lost ssh connection must not prevent the rollback. Unlike SIG_IGN, a handler does not pass
 * to systemctl, so Ctrl-C ends that and starts the rollback. */
static void survive_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGPIPE, SIGTERM};
    const struct sigaction action = {.sa_handler = continue_after_signal,
                                     .sa_flags = SA_RESTART};

    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        (void)sigaction(numbers[i], &action, NULL);
}

static int save_and_restart(const struct set_command *set, bool is_running,
                            struct errmsg *msg)
{
    bool was_healthy = is_running && survey_probe(&set->survey, NULL, msg) == 0;
    int err;

    survive_signals();
    err = set_save(set, &set->old, &set->new, msg);
    if (err < 0)
        return err;
    (void)printf("Restarting %s.\n", set->survey.host.name);
    err = restart_until_healthy(set, msg);
    if (err == 0)
        return 0;
    /* The old settings of an unhealthy member may be the cause of that. */
    if (was_healthy && set_changes_files(set))
        return roll_back(set, msg);
    return err_wrap(msg, err,
                    "the new settings are saved, but %s is not healthy",
                    set->survey.host.name);
}

int set_restart(struct set_command *set, struct errmsg *msg)
{
    bool is_running = survey_self_is_running(&set->survey);
    uint64_t locked_until_ns = 0;
    int err = 0;

    if (is_running && !set->options->force &&
        (set_check_other_edits(set, msg) < 0 ||
         lock_for_restart(set, &locked_until_ns, msg) < 0))
        err = err_wrap(msg, ERR_UNHEALTHY,
                       "nothing was changed (--force restarts anyway)");
    if (err == 0)
        err = save_and_restart(set, is_running, msg);
    /* A new connection avoids the client's backoff after the restart. */
    if (locked_until_ns != 0 &&
        survey_run(&set->survey, &(struct errmsg){""}) == 0)
        admin_unlock_voters(set->survey.admin, locked_until_ns);
    return err;
}
