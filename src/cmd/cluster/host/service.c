/* Starts a new member with systemd, or prints the command that starts it. */
#include "cmd/cluster/host.h"

#include "chorad/base/clock.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"

#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define POLL_NS (100 * NS_PER_MS)
#define FIRST_REPORT_NS (5 * NS_PER_S)
#define REPORT_EVERY_NS (10 * NS_PER_S)
#define NEXT_STEP                                                              \
    "The member finishes its setup by itself once it runs and reaches the "    \
    "others"

/* A wait that reports on stderr what it is waiting for. */
struct service_wait {
    uint64_t deadline_ns;
    uint64_t report_ns;
    const char *what;
};

static struct service_wait begin_service_wait(uint64_t deadline_ns,
                                              const char *what)
{
    return (struct service_wait){deadline_ns, clock_mono_ns() + FIRST_REPORT_NS,
                                 what};
}

/* Returns false after the deadline. */
static bool pause_service_wait(struct service_wait *wait)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    if (clock_mono_ns() >= wait->report_ns) {
        (void)fprintf(stderr,
                      "Still waiting for %s. See \"journalctl -u chorad\".\n",
                      wait->what);
        wait->report_ns = clock_mono_ns() + REPORT_EVERY_NS;
    }
    return clock_mono_ns() < wait->deadline_ns;
}

/* When systemctl starts the service, it returns once the member is ready or has
 * failed. Killing systemctl at the deadline leaves the service running. */
static int run_systemctl(const char *const argv[], struct service_wait *wait,
                         struct errmsg *msg)
{
    bool is_late = false;
    int status = -1;
    pid_t pid;
    int failure = posix_spawnp(&pid, argv[0], NULL, NULL,
                               (char *const *)(uintptr_t)argv, environ);

    if (failure != 0)
        return err_errno(msg, failure, "cannot run systemctl");
    while (waitpid(pid, &status, WNOHANG) == 0) {
        is_late = !pause_service_wait(wait);
        if (is_late)
            (void)kill(pid, SIGKILL);
    }
    if (status == 0)
        return 0;
    if (is_late)
        return err_set(msg, ERR_DEADLINE, "\"systemctl %s\" timed out",
                       argv[1]);
    if (WIFSIGNALED(status))
        return err_set(msg, ERR_CANCELED, "\"systemctl %s\" was interrupted",
                       argv[1]);
    return err_set(msg, ERR_IO, "\"systemctl %s\" failed", argv[1]);
}

int service_systemctl(const char *verb, uint64_t deadline_ns,
                      struct errmsg *msg)
{
    struct service_wait wait = begin_service_wait(deadline_ns, "the service");

    return run_systemctl((const char *[]){"systemctl", verb, "chorad", NULL},
                         &wait, msg);
}

int service_await_start(const struct site *site, const char *verb,
                        uint64_t deadline_ns, struct errmsg *msg)
{
    int64_t since_s = clock_wall_s();
    int err = service_systemctl(verb, deadline_ns, msg);

    if (err < 0 && err != ERR_CANCELED)
        service_log_explain(site, since_s, msg);
    return err;
}

int service_reload_units(uint64_t deadline_ns, struct errmsg *msg)
{
    struct service_wait wait = begin_service_wait(deadline_ns, "systemd");

    return run_systemctl((const char *[]){"systemctl", "daemon-reload", NULL},
                         &wait, msg);
}

static int enable_service(const struct site *site, const struct new_host *new,
                          struct errmsg *msg)
{
    const char *argv[] = {"systemctl", "enable", "--now", "chorad", NULL};
    char *what =
        new->host.is_founder
            ? mem_printf("the member to start, and to enable authentication "
                         "through port %d of %s",
                         new->host.port, new->host.address)
            : mem_printf("the member to catch up and vote. For that, the "
                         "others must reach port %d of %s",
                         new->host.port + MANAGED_PEER_PORT, new->host.address);
    struct service_wait wait = begin_service_wait(new->deadline_ns, what);
    int64_t since_s = clock_wall_s();
    int err;

    (void)fputs("Starting the service.\n", stderr);
    err = run_systemctl(argv, &wait, msg);
    if (err < 0)
        (void)err_wrap(msg, err, "the service did not become ready");
    while (err == 0 && managed_file_exists(site->dir, MANAGED_PENDING))
        if (!pause_service_wait(&wait))
            err = err_set(msg, ERR_DEADLINE,
                          "the setup did not finish within --timeout");
    if (err < 0) {
        struct errmsg failure = *msg;

        service_log_explain(site, since_s, &failure);
        (void)err_set(msg, err, "%s. " NEXT_STEP, failure.text);
    }
    free(what);
    return err;
}

static void print_console_advice(const struct env_list *given)
{
    const char *urls = env_list_get(given, "listen-console-urls");

    if (urls == NULL || urls[0] == '\0')
        return;
    (void)printf(
        "The console listens on %s. To log in as root, first set a password:\n"
        "  etcdctl user passwd root\n",
        urls);
    if (strstr(urls, "https://") != NULL)
        (void)puts("Over https, the browser also needs a certificate from "
                   "\"chorad certs client\".");
}

static void print_word(const char *before, const char *word, const char *after)
{
    struct buf quoted = {0};

    quote_shell_word(&quoted, bytes_of_string(word));
    (void)printf("%s%.*s%s", before, (int)quoted.len, (const char *)quoted.data,
                 after);
    buf_close(&quoted);
}

static void print_start_command(const struct site *site,
                                const struct managed_host *host)
{
    char *program = realpath("/proc/self/exe", NULL);

    (void)printf("Start the member, and keep it running. It then %s:\n",
                 host->is_founder ? "enables authentication"
                                  : "catches up and becomes a voter");
    print_word("  (set -a; . ", site->settings, " && exec ");
    print_word("", program != NULL ? program : "chorad", ")\n");
    free(program);
}

int service_start_member(const struct site *site, const struct new_host *new,
                         struct errmsg *msg)
{
    int err = 0;

    (void)printf("The settings of %s are in %s.\n", new->host.name,
                 site->settings);
    (void)fflush(stdout);
    if (site->has_service)
        err = enable_service(site, new, msg);
    else
        print_start_command(site, &new->host);
    if (err < 0)
        return err;
    if (site->has_service)
        (void)printf("%s is a voting member at %s.\n", new->host.name,
                     new->host.address);
    print_word("To use etcdctl here, run:\n  . ", site->etcdctl_env, "\n");
    print_console_advice(&new->given);
    return 0;
}
