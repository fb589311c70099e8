/* Starts a filter program and exchanges data with it. The streams are sockets,
 * not pipes, so that send() with MSG_NOSIGNAL can avoid SIGPIPE. */
#include "process.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define STALL_TIMEOUT_S 60

/* Returns an errno value, as the posix_spawn functions do. */
static int spawn_with_streams(pid_t *pid, char *const argv[], const int fds[3])
{
    static char *const environment[] = {NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    int errnum = 0;

    (void)sigemptyset(&none);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    for (int i = 0; errnum == 0 && i < 3; i++)
        errnum = posix_spawn_file_actions_adddup2(&actions, fds[i], i);
    if (errnum == 0)
        errnum = posix_spawn_file_actions_addclosefrom_np(&actions, 3);
    if (errnum == 0)
        errnum = posix_spawnp(pid, argv[0], &actions, &attributes, argv,
                              environment);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return errnum;
}

static void close_stream(int *fd)
{
    if (*fd >= 0)
        (void)close(*fd);
    *fd = -1;
}

int filter_process_start(struct filter_process *process, char *const argv[],
                         struct errmsg *msg)
{
    int child_fds[3] = {-1, -1, -1};
    int errnum = 0;

    *process = (struct filter_process){.program = argv[0], .fds = {-1, -1, -1}};
    for (int i = 0; i < 3; i++) {
        int pair[2];

        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
            errnum = errno;
            break;
        }
        process->fds[i] = pair[0];
        child_fds[i] = pair[1];
    }
    if (errnum == 0)
        errnum = spawn_with_streams(&process->pid, argv, child_fds);
    for (int i = 0; i < 3; i++)
        close_stream(&child_fds[i]);
    return errnum == 0 ? 0 : err_errno(msg, errnum, "start %s", argv[0]);
}

/* Returns the byte count for the result of send() or recv(). Closes the stream
 * at its end, or after an error other than EAGAIN and EINTR. */
static size_t transferred_bytes(int *fd, ssize_t result)
{
    if (result == 0 || (result < 0 && errno != EAGAIN && errno != EINTR))
        close_stream(fd);
    return result > 0 ? (size_t)result : 0;
}

/* Reads the program's stderr and keeps its beginning, joined into one line. */
static void collect_stderr(struct filter_process *process)
{
    int *fd = &process->fds[STDERR_FILENO];
    char text[1024];
    size_t len =
        transferred_bytes(fd, recv(*fd, text, sizeof(text), MSG_DONTWAIT));

    for (size_t i = 0;
         i < len && process->stderr_len < sizeof(process->stderr_text) - 1; i++)
        process->stderr_text[process->stderr_len++] =
            (char)(text[i] == '\n' ? ' ' : text[i]);
}

int filter_process_exchange(struct filter_process *process, struct bytes *input,
                            struct buf *output, struct errmsg *msg)
{
    int *fds = process->fds;
    struct pollfd events[3] = {
        {.fd = input->len > 0 ? fds[0] : -1, .events = POLLOUT},
        {.fd = fds[1], .events = POLLIN},
        {.fd = fds[2], .events = POLLIN},
    };
    int ready = poll(events, 3, STALL_TIMEOUT_S * 1000);

    if (ready < 0)
        return errno == EINTR ? 0 : err_errno(msg, errno, "poll");
    if (ready == 0)
        return err_set(msg, ERR_IO, "%s made no progress for %d s",
                       process->program, STALL_TIMEOUT_S);
    if (events[0].revents != 0) {
        size_t n =
            transferred_bytes(&fds[0], send(fds[0], input->data, input->len,
                                            MSG_DONTWAIT | MSG_NOSIGNAL));

        *input = bytes_of(input->data + n, input->len - n);
    }
    if (fds[0] < 0)
        input->len = 0;
    if (events[1].revents != 0)
        output->len += transferred_bytes(
            &fds[1], recv(fds[1], output->data + output->len,
                          output->cap - output->len, MSG_DONTWAIT));
    if (events[2].revents != 0)
        collect_stderr(process);
    return 0;
}

void filter_process_end_input(struct filter_process *process)
{
    close_stream(&process->fds[STDIN_FILENO]);
}

bool filter_process_is_active(const struct filter_process *process)
{
    return process->fds[STDOUT_FILENO] >= 0 || process->fds[STDERR_FILENO] >= 0;
}

static int reap_process(struct filter_process *process, int *status,
                        struct errmsg *msg)
{
    pid_t result;

    do
        result = waitpid(process->pid, status, 0);
    while (result < 0 && errno == EINTR);
    process->pid = 0;
    return result < 0 ? err_errno(msg, errno, "wait for %s", process->program)
                      : 0;
}

int filter_process_wait(struct filter_process *process, int failure,
                        struct errmsg *msg)
{
    /* age ends its error messages with a request to report them, which is
     * removed below. */
    char *trailer = strstr(process->stderr_text, " age: report unexpected");
    int status = 0;
    int err = process->pid > 0 ? reap_process(process, &status, msg) : 0;

    if (err < 0 || status == 0)
        return err;
    if (WIFSIGNALED(status))
        return err_set(msg, ERR_IO, "%s was killed by signal %d",
                       process->program, WTERMSIG(status));
    if (trailer != NULL)
        *trailer = '\0';
    return err_set(msg, failure, "%s exited with status %d: %s",
                   process->program, WEXITSTATUS(status), process->stderr_text);
}

void filter_process_close(struct filter_process *process)
{
    if (process->pid > 0) {
        (void)kill(process->pid, SIGKILL);
        while (waitpid(process->pid, NULL, 0) < 0 && errno == EINTR)
            continue;
        process->pid = 0;
    }
    for (int i = 0; i < 3; i++)
        close_stream(&process->fds[i]);
}
