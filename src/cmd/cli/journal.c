/* Runs journalctl for the lines of chorad.service. */
#include "cmd/journal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define JOURNAL_BYTES_MAX ((size_t)1 << 20)
#define JOURNAL_WAIT_NS (10 * NS_PER_S)
#define JOURNAL_POLL_MS 100

static void read_journal_pipe(int fd, struct buf *log)
{
    uint64_t deadline_ns = clock_mono_ns() + JOURNAL_WAIT_NS;
    struct pollfd output = {.fd = fd, .events = POLLIN};
    char chunk[4096];
    ssize_t len = 1;

    while (len > 0 && log->len < JOURNAL_BYTES_MAX &&
           clock_mono_ns() < deadline_ns)
        if (poll(&output, 1, JOURNAL_POLL_MS) == 1 &&
            (len = read(fd, chunk, sizeof(chunk))) > 0)
            buf_append(log, chunk, (size_t)len);
}

void journal_read_service(int64_t since_s, struct buf *log)
{
    char *since = mem_printf("--since=@%" PRId64, since_s);
    const char *argv[] = {"journalctl",  "--unit=chorad",
                          "--lines=500", "--output=cat",
                          "--quiet",     since_s > 0 ? since : NULL,
                          NULL};
    posix_spawn_file_actions_t actions;
    int ends[2];
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC) == 0) {
        int failure;

        (void)posix_spawn_file_actions_init(&actions);
        (void)posix_spawn_file_actions_adddup2(&actions, ends[1],
                                               STDOUT_FILENO);
        failure = posix_spawnp(&pid, argv[0], &actions, NULL,
                               (char *const *)(uintptr_t)argv, environ);
        (void)posix_spawn_file_actions_destroy(&actions);
        (void)close(ends[1]);
        if (failure == 0) {
            read_journal_pipe(ends[0], log);
            (void)kill(pid, SIGKILL);
            (void)waitpid(pid, NULL, 0);
        }
        (void)close(ends[0]);
    }
    free(since);
}
