/* Defines the action for each signal and installs the handlers. */
#include "signals.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

/* The C library reserves the real-time signals below SIGRTMIN. The table uses
 * numbers, because SIGRTMIN is not a compile-time constant. */
#define LIBRARY_FIRST 32
#define LIBRARY_LAST 33
#define REALTIME_FIRST 34
#define REALTIME_LAST (NSIG - 1)

#define CRASH "a crash must produce a core dump"
#define MEANINGLESS "chorad does not use this signal"
#define JOBS "the terminal's job control"
#define TIMER "chorad does not use process timers or CPU limits"

/* etcd, as a Go program, also survives most of the signals that are ignored
 * here. SIGHUP is a notable exception: it terminates etcd. */
const struct signal_row signals_table[] = {
    /* SIGHUP is ignored only if it has nothing to do; see on_signal. */
    {SIGHUP, SIGHUP, SIGNAL_LOGGED,
     "SIGHUP only reopens log files and reloads certificates, and neither is "
     "configured; restart the member to change settings"},
    {SIGINT, SIGINT, SIGNAL_STOP, "Ctrl-C"},
    /* SIGQUIT (Ctrl-\) is sent to find out what a process is doing. etcd also
     * exits immediately, with a stack dump and status 2. */
    {SIGQUIT, SIGQUIT, SIGNAL_DEFAULT, "exits immediately with a core dump"},
    {SIGILL, SIGILL, SIGNAL_DEFAULT, CRASH},
    {SIGTRAP, SIGTRAP, SIGNAL_DEFAULT, "used by debuggers"},
    {SIGABRT, SIGABRT, SIGNAL_DEFAULT, CRASH},
    {SIGBUS, SIGBUS, SIGNAL_DEFAULT, CRASH},
    {SIGFPE, SIGFPE, SIGNAL_DEFAULT, CRASH},
    {SIGKILL, SIGKILL, SIGNAL_DEFAULT, "cannot be handled"},
    {SIGUSR1, SIGUSR1, SIGNAL_LOGGED, MEANINGLESS},
    {SIGSEGV, SIGSEGV, SIGNAL_DEFAULT, CRASH},
    {SIGUSR2, SIGUSR2, SIGNAL_LOGGED, MEANINGLESS},
    {SIGPIPE, SIGPIPE, SIGNAL_IGNORED, "the write fails with EPIPE"},
    {SIGALRM, SIGALRM, SIGNAL_IGNORED, TIMER},
    {SIGTERM, SIGTERM, SIGNAL_STOP,
     "sent by init systems and container runtimes"},
    {SIGSTKFLT, SIGSTKFLT, SIGNAL_IGNORED, "no kernel sends it"},
    {SIGCHLD, SIGCHLD, SIGNAL_DEFAULT, "ignored by default"},
    {SIGCONT, SIGCONT, SIGNAL_DEFAULT, JOBS},
    {SIGSTOP, SIGSTOP, SIGNAL_DEFAULT, "cannot be handled"},
    {SIGTSTP, SIGTSTP, SIGNAL_DEFAULT, JOBS},
    {SIGTTIN, SIGTTIN, SIGNAL_DEFAULT, JOBS},
    {SIGTTOU, SIGTTOU, SIGNAL_DEFAULT, JOBS},
    {SIGURG, SIGURG, SIGNAL_DEFAULT, "ignored by default"},
    {SIGXCPU, SIGXCPU, SIGNAL_IGNORED, TIMER},
    /* With SIGXFSZ ignored, exceeding the file size limit is an ordinary write
     * error, which is logged, instead of killing the process silently. */
    {SIGXFSZ, SIGXFSZ, SIGNAL_IGNORED, "the write fails with EFBIG"},
    {SIGVTALRM, SIGVTALRM, SIGNAL_IGNORED, TIMER},
    {SIGPROF, SIGPROF, SIGNAL_IGNORED, TIMER},
    {SIGWINCH, SIGWINCH, SIGNAL_DEFAULT, "ignored by default"},
    {SIGIO, SIGIO, SIGNAL_IGNORED, "chorad uses epoll instead"},
    {SIGPWR, SIGPWR, SIGNAL_IGNORED, "the init system handles power failures"},
    {SIGSYS, SIGSYS, SIGNAL_DEFAULT, CRASH},
    {LIBRARY_FIRST, LIBRARY_LAST, SIGNAL_DEFAULT, "reserved by the C library"},
    {REALTIME_FIRST, REALTIME_LAST, SIGNAL_IGNORED, MEANINGLESS},
};

const size_t signals_rows = sizeof(signals_table) / sizeof(signals_table[0]);

const struct signal_row *signals_row(int signum)
{
    for (size_t i = 0; i < signals_rows; i++)
        if (signals_table[i].first <= signum && signum <= signals_table[i].last)
            return &signals_table[i];
    return NULL;
}

/* Handles stop signals before and after the main loop, when nothing needs a
 * graceful shutdown. */
static void end_at_once(int signum)
{
    (void)signum;
    _exit(0);
}

/* Handles SIGHUP outside the main loop. A startup can wait for other members for days. */
static void reopen_log_later(int signum)
{
    (void)signum;
    log_reopen_later();
}

static void set_action(int signum, enum signal_rule rule)
{
    struct sigaction action = {.sa_handler =
                                   rule == SIGNAL_STOP ? end_at_once : SIG_IGN};

    if (rule == SIGNAL_DEFAULT)
        return;
    if (signum == SIGHUP)
        action = (struct sigaction){.sa_handler = reopen_log_later,
                                    .sa_flags = SA_RESTART};
    CHECK(sigaction(signum, &action, NULL) == 0);
}

/* Runs before the node is opened, so that Ctrl-C need not wait for the end of a
 * long startup, and again after the main loop has exited. */
void signals_begin(void)
{
    for (size_t i = 0; i < signals_rows; i++)
        for (int n = signals_table[i].first; n <= signals_table[i].last; n++)
            set_action(n, signals_table[i].rule);
}

static void on_signal(uv_signal_t *handle, int signum)
{
    struct signals *signals = handle->data;
    const struct signal_row *row = signals_row(signum);
    bool has_log_file = signum == SIGHUP && log_reopen();

    if (row->rule == SIGNAL_STOP)
        signals->stop(signals->arg, signum);
    else if (signum == SIGHUP && signals->reload != NULL)
        signals->reload(signals->arg);
    else if (!has_log_file)
        log_warn("ignored a signal", LOG_STR("signal", strsignal(signum)),
                 LOG_STR("reason", row->why));
}

static void listen_to(struct signals *signals, uv_signal_t *handle,
                      uv_loop_t *loop, int signum)
{
    CHECK(uv_signal_init(loop, handle) == 0);
    handle->data = signals;
    CHECK(uv_signal_start(handle, on_signal, signum) == 0);
    /* Signal handles must not keep the loop alive once all others are
     * closed. */
    uv_unref((uv_handle_t *)handle);
}

void signals_listen(struct signals *signals, uv_loop_t *loop,
                    void (*stop)(void *arg, int signum), void *arg)
{
    size_t n = 0;

    signals->stop = stop;
    signals->reload = NULL;
    signals->arg = arg;
    for (size_t i = 0; i < signals_rows; i++) {
        const struct signal_row *row = &signals_table[i];

        if (row->rule != SIGNAL_STOP && row->rule != SIGNAL_LOGGED)
            continue;
        /* A row that is handled on the loop covers exactly one signal. */
        CHECK(n < SIGNALS_HEARD && row->first == row->last);
        listen_to(signals, &signals->handles[n++], loop, row->first);
    }
    CHECK(n == SIGNALS_HEARD);
}

void signals_close(struct signals *signals)
{
    for (size_t i = 0; i < SIGNALS_HEARD; i++)
        uv_close((uv_handle_t *)&signals->handles[i], NULL);
}
