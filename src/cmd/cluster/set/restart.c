/* Restarts the member with new settings, and returns to the old ones if that fails. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <signal.h>

/* Outlasts the lock of a command that was killed. */
#define RESTART_LOCK_WAIT_NS (90 * NS_PER_S)

/* What a member does, in ascending order. */
enum member_health { SERVES_NOTHING, SERVES_READS, SERVES_WRITES };

static volatile sig_atomic_t is_restart_interrupted;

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
    /* The value that is being corrected can be too small for the lock's request. */
    if (err == ERR_REQUEST_TOO_LARGE && set->corrects_harm)
        err = 0;
    if (err == 0 && *until_ns == 0 && survey->count > 1)
        (void)fputs("Warning: an alarm or the old settings prevent the lock "
                    "that keeps restarts apart. Run this command on one host "
                    "at a time.\n",
                    stderr);
    if (err == 0)
        err = survey_run(survey, msg);
    return err < 0 ? err : set_check_quorum(survey, msg);
}

static int probe_own_health(const struct set_command *set,
                            enum member_health *health, struct errmsg *msg)
{
    int err = survey_probe(&set->survey, NULL, msg);

    *health = SERVES_NOTHING;
    if (err < 0)
        return err;
    err = set_check_write(&set->survey, msg);
    *health = err == 0 ? SERVES_WRITES : SERVES_READS;
    return err;
}

static bool is_refused_by_limit(int err)
{
    return err == ERR_REQUEST_TOO_LARGE || err == ERR_TOO_MANY_OPS;
}

static int restart_until_healthy(const struct set_command *set,
                                 enum member_health *health, struct errmsg *msg)
{
    uint64_t deadline_ns = clock_mono_ns() + set->timeout_ns;
    struct errmsg reported = {""};
    int64_t since_s = clock_wall_s();
    int err;

    (void)fflush(stdout);
    *health = SERVES_NOTHING;
    is_restart_interrupted = false;
    /* systemd would refuse the sixth start within 10 s, which may be the rollback's. */
    (void)service_systemctl("reset-failed", deadline_ns, msg);
    err = service_await_start(&set->site, "restart", deadline_ns, msg);
    if (err == 0) {
        while ((err = probe_own_health(set, health, msg)) < 0 &&
               !is_refused_by_limit(err) && !is_restart_interrupted &&
               clock_mono_ns() < deadline_ns)
            retry_pause("Waiting until the member is healthy: ", msg,
                        &reported);
        if (err < 0 && *health == SERVES_NOTHING)
            service_log_explain(&set->site, since_s, msg);
    }
    if (err < 0 && is_restart_interrupted)
        return err_set(msg, ERR_CANCELED,
                       "the restart was interrupted before the member was "
                       "ready");
    return err;
}

static int roll_back(const struct set_command *set, struct errmsg *msg)
{
    const char *name = set->survey.host.name;
    enum member_health health;
    struct errmsg why;

    (void)printf("%s. Restarting %s with the old settings.\n",
                 is_restart_interrupted ? "Interrupted"
                                        : "The new settings have failed",
                 name);
    if (set_save(set, &set->new, &set->old, &why) < 0)
        return err_wrap(msg, ERR_IO,
                        "cannot put the old settings back (%s). With the new "
                        "ones",
                        why.text);
    if (restart_until_healthy(set, &health, &why) == 0)
        return err_wrap(msg, ERR_UNHEALTHY,
                        "%s is healthy again with the old settings. With the "
                        "new ones",
                        name);
    (void)fprintf(stderr, "With the old settings: %s.\n", why.text);
    return err_wrap(msg, ERR_UNHEALTHY,
                    "the old settings are back, but %s is not healthy with "
                    "them either; run \"chorad doctor\". With the new ones",
                    name);
}

static void continue_after_signal(int number)
{
    if (number == SIGINT)
        is_restart_interrupted = true;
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

/* --listen-client-http-urls moves the page that has the member's settings. */
static int compare_after_restart(struct set_command *set, struct errmsg *msg)
{
    int err = set_check_in_effect(set, msg);

    if (err != ERR_UNSUPPORTED)
        return err;
    (void)fprintf(stderr,
                  "Warning: the settings that %s runs with were not compared "
                  "with the new ones: %s.\n",
                  set->survey.host.name, msg->text);
    set->is_unverified = true;
    return 0;
}

static int save_and_restart(struct set_command *set, enum member_health before,
                            struct errmsg *msg)
{
    enum member_health after;
    int err;

    survive_signals();
    err = set_save(set, &set->old, &set->new, msg);
    if (err < 0)
        return err;
    (void)printf("Restarting %s.\n", set->survey.host.name);
    err = restart_until_healthy(set, &after, msg);
    if (err == 0)
        err = compare_after_restart(set, msg);
    if (err == 0)
        return 0;
    /* The old settings of an unhealthy member may be the cause of that. */
    if ((before == SERVES_WRITES || after < before) && set_changes_files(set))
        return roll_back(set, msg);
    return err_wrap(msg, err, "the new settings are saved, but %s %s",
                    set->survey.host.name,
                    after == SERVES_WRITES ? "does not use them"
                                           : "is not healthy");
}

int set_restart(struct set_command *set, struct errmsg *msg)
{
    bool is_running = survey_self_is_running(&set->survey);
    enum member_health health = SERVES_NOTHING;
    uint64_t locked_until_ns = 0;
    int err = 0;

    /* A member that serves nothing because of the old value counts as stopped. If all members
     * have that value, the checks could never pass. */
    if (is_running && set->corrects_harm)
        is_running = survey_probe(&set->survey, NULL, msg) == 0;
    if (is_running && !set->options->force &&
        (set_check_other_edits(set, msg) < 0 ||
         lock_for_restart(set, &locked_until_ns, msg) < 0))
        err = err_wrap(msg, ERR_UNHEALTHY,
                       "nothing was changed (--force restarts anyway)");
    if (err == 0 && is_running)
        (void)probe_own_health(set, &health, msg);
    if (err == 0)
        err = save_and_restart(set, health, msg);
    /* A new connection avoids the client's backoff after the restart. */
    if (locked_until_ns != 0 &&
        survey_run(&set->survey, &(struct errmsg){""}) == 0)
        admin_unlock_voters(set->survey.admin, locked_until_ns);
    return err;
}
