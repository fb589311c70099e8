/* Defines how a running member handles each signal. By default most signals
 * kill a process silently. A member ignores those that do not ask for shutdown
 * or indicate a crash, such as SIGUSR1. The offline tools keep the defaults. */
#ifndef CHORAD_SERVER_SIGNALS_H
#define CHORAD_SERVER_SIGNALS_H

#include <stddef.h>
#include <uv.h>

enum signal_rule {
    SIGNAL_STOP,    /* graceful shutdown */
    SIGNAL_LOGGED,  /* ignored, with a line in the log */
    SIGNAL_IGNORED, /* ignored silently */
    SIGNAL_DEFAULT, /* the kernel's default stays */
};

/* Signals first..last. */
struct signal_row {
    int first;
    int last;
    enum signal_rule rule;
    const char *why; /* the reason, also used in the log line */
};

/* Lists every signal in exactly one row. */
extern const struct signal_row signals_table[];
extern const size_t signals_rows;

/* The row of a signal, or NULL if there is no such signal. */
const struct signal_row *signals_row(int signum);

/* Installs the actions for the time before signals_listen and after signals_close.
 * Ignored signals are ignored, SIGHUP reopens the log files before the next line, and
 * stop signals exit immediately with status 0.
 * Nothing needs a graceful shutdown then, and the default action would not terminate
 * PID 1 of a container. */
void signals_begin(void);

/* The number of signals with the rule SIGNAL_STOP or SIGNAL_LOGGED. */
enum { SIGNALS_HEARD = 5 };

struct signals {
    uv_signal_t handles[SIGNALS_HEARD];
    void (*stop)(void *arg, int signum);
    /* Runs on SIGHUP, after the log files are reopened. May be NULL, and may be set
     * after signals_listen. */
    void (*reload)(void *arg);
    void *arg;
};

/* Calls `stop` on the loop for every SIGNAL_STOP signal, including repeated ones.
 * The handles do not keep the loop alive. */
void signals_listen(struct signals *signals, uv_loop_t *loop,
                    void (*stop)(void *arg, int signum), void *arg);

/* Closes the handles. The loop must run once more afterwards. */
void signals_close(struct signals *signals);

#endif
