/* Runs a check of the host's files on a thread of its own. */
#include "host_checks.h"

#include "chorad/base/log.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>

static void *repeat_host_check(void *arg)
{
    const struct host_check *check = arg;
    sigset_t all;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_BLOCK, &all, NULL);
    (void)pthread_setname_np(pthread_self(), check->thread_name);
    for (;;) {
        check->check();
        (void)sleep(HOST_CHECK_EVERY_S);
    }
    return NULL;
}

void host_check_start(struct host_check *check)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, repeat_host_check, check) == 0)
        (void)pthread_detach(thread);
    else
        log_warn(
            "failed to start a thread; chorad doctor will lack its results",
            LOG_STR("thread", check->thread_name));
}
