/* Writes log lines to a file, a stream or the journal, and waits only briefly
 * for a slow reader. */
#include "log_file.h"

#include "chorad/base/clock.h"
#include "chorad/base/mem.h"
#include "chorad/base/units.h"
#include "log_journal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#define WORD_NS (60 * NS_PER_S)
/* The total time per second for which logging waits for the slow reader of one
 * output. */
#define TIMEOUT_NS (20 * NS_PER_MS)
#define TIMEOUT_EVERY_NS NS_PER_S

/* Returns the most bytes to write at once, or 0 for no limit. Anything but a
 * regular file may have a reader that can block the writer. */
static size_t piece_bytes(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 && !S_ISREG(st.st_mode) ? PIPE_BUF : 0;
}

/* Reopens a terminal in non-blocking mode. A terminal can poll as writable and
 * still block in the middle of a line. The inherited descriptor cannot be made
 * non-blocking, because other processes share it. */
static void open_terminal(struct log_file *file, const char *name)
{
    char path[32];
    int fd;

    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", file->fd);
    fd = open(path, O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    /* The terminal may belong to another user, as after su. If it is the
     * controlling terminal, /dev/tty still opens it. */
    if (fd < 0 && tcgetsid(file->fd) >= 0)
        fd = open("/dev/tty", O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return;
    file->fd = fd;
    file->path = mem_strdup(name);
}

static int open_stream(struct log_file *file, const char *name, int fd)
{
    file->fd = fd;
    file->piece = piece_bytes(fd);
    if (isatty(fd) != 0)
        open_terminal(file, name);
    return 0;
}

static int open_journal(struct log_file *file)
{
    file->journal_fd = log_journal_open();
    if (file->journal_fd < 0)
        return file->journal_fd;
    file->is_journal = true;
    return open_stream(file, "stderr", STDERR_FILENO);
}

static int open_plain(const char *path)
{
    int fd;

    /* O_APPEND keeps the lines of several processes from overwriting each
     * other. */
    do {
        fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
    } while (fd < 0 && errno == EINTR);
    return fd < 0 ? err_errno(NULL, errno, "%s", path) : fd;
}

int log_file_open(struct log_file *file, const char *output,
                  const struct log_rotator *rotator)
{
    *file = (struct log_file){0};
    if (strcmp(output, "systemd/journal") == 0)
        return open_journal(file);
    file->is_stderr =
        strcmp(output, "stderr") == 0 || strcmp(output, "default") == 0;
    if (file->is_stderr)
        return open_stream(file, "stderr", STDERR_FILENO);
    if (strcmp(output, "stdout") == 0)
        return open_stream(file, output, STDOUT_FILENO);
    if (rotator != NULL) {
        file->fd = rotator->open(rotator->settings, output, &file->rotation);
        file->before_write = rotator->before_write;
    } else {
        file->fd = open_plain(output);
    }
    if (file->fd < 0)
        return file->fd;
    file->path = mem_strdup(output);
    file->piece = piece_bytes(file->fd);
    return 0;
}

void log_file_close(struct log_file *file)
{
    if (file->path != NULL)
        (void)close(file->fd);
    if (file->is_journal)
        (void)close(file->journal_fd);
    free(file->path);
    free(file->rotation);
    *file = (struct log_file){.fd = -1};
}

bool log_file_can_reopen(const struct log_file *file)
{
    return file->path != NULL && file->piece == 0;
}

int log_file_reopen(struct log_file *file, struct errmsg *msg)
{
    struct stat old;
    struct stat now;
    int fd;

    if (fstat(file->fd, &old) != 0)
        return err_errno(msg, errno, "fstat");
    /* An unmoved file is kept, because the process may have lost the right to open it. */
    if (stat(file->path, &now) == 0 && now.st_dev == old.st_dev &&
        now.st_ino == old.st_ino)
        return 0;
    /* Without O_NONBLOCK, a FIFO at the path would block every thread that logs. */
    fd = open(file->path,
              O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC,
              old.st_mode & 0777);
    if (fd < 0)
        return err_errno(msg, errno, "open");
    if (piece_bytes(fd) != 0) {
        (void)close(fd);
        return err_set(msg, ERR_INVALID, "it is no longer a regular file");
    }
    (void)close(file->fd);
    file->fd = fd;
    file->torn = false;
    return 0;
}

/* Waits for the output, and returns false once the time allowed for this second
 * is used up. `refused` means that a write has failed with EAGAIN. In that case
 * the function sleeps for 1 ms instead of polling, because a terminal that
 * other processes write to can poll as writable and still refuse a write. */
static bool wait_for_reader(struct log_file *file, bool refused)
{
    struct pollfd p = {.fd = file->fd, .events = POLLOUT};
    uint64_t began_ns = clock_mono_ns();
    int ready;

    if (began_ns >= file->timeout_ns) {
        file->timeout_ns = began_ns + TIMEOUT_EVERY_NS;
        file->waited_ns = 0;
    }
    if (file->waited_ns >= TIMEOUT_NS)
        return false;
    ready = refused
                ? poll(NULL, 0, 1)
                : poll(&p, 1,
                       (int)((TIMEOUT_NS - file->waited_ns) / NS_PER_MS) + 1);
    file->waited_ns += clock_mono_ns() - began_ns;
    return refused || ready > 0;
}

/* Returns whether the output can accept a write. The caller may be an event
 * loop, so this waits only briefly. */
static bool takes_more(struct log_file *file)
{
    struct pollfd p = {.fd = file->fd, .events = POLLOUT};

    return file->piece == 0 || poll(&p, 1, 0) > 0 ||
           wait_for_reader(file, false);
}

static size_t write_bytes(struct log_file *file, const char *data, size_t len)
{
    size_t most = file->piece > 0 ? file->piece : len;
    size_t done = 0;

    /* A line normally takes one write, so that other processes cannot
     * interleave with it. It takes more after a short write, or if it is longer
     * than `most`. */
    while (done < len && takes_more(file)) {
        size_t part = len - done < most ? len - done : most;
        ssize_t n = write(file->fd, data + done, part);

        if (n < 0 && (errno == EINTR ||
                      (errno == EAGAIN && wait_for_reader(file, true))))
            continue;
        if (n <= 0)
            break;
        done += (size_t)n;
    }
    return done;
}

/* Terminates a partly written line, so that the next one starts on its own
 * line. Returns false if that fails. */
static bool mend_line(struct log_file *file)
{
    if (file->torn && write_bytes(file, "\n", 1) == 1)
        file->torn = false;
    return !file->torn;
}

static const char *file_name(const struct log_file *file)
{
    if (file->path != NULL)
        return file->path;
    return file->fd == STDOUT_FILENO ? "stdout" : "stderr";
}

static void log_file_trouble(struct log_file *file, int unrotated,
                             struct log_trouble *trouble)
{
    uint64_t now;

    if (unrotated == 0 && file->lost == 0)
        return;
    now = clock_mono_ns();
    if (now < file->next_word_ns)
        return;
    file->next_word_ns = now + WORD_NS;
    trouble->unrotated = unrotated;
    trouble->lost = file->lost;
    file->lost = 0;
    (void)snprintf(trouble->where, sizeof(trouble->where), "%s",
                   file_name(file));
}

static int rotate_if_full(struct log_file *file, size_t len)
{
    int old_fd = file->fd;
    int err;

    if (file->rotation == NULL)
        return 0;
    err = file->before_write(file->rotation, file->path, &file->fd, len);
    if (file->fd != old_fd)
        file->torn = false;
    return err;
}

void log_file_write(struct log_file *file, const char *data, size_t len,
                    struct log_trouble *trouble)
{
    int unrotated = rotate_if_full(file, len);
    size_t done = mend_line(file) ? write_bytes(file, data, len) : 0;

    if (done < len) {
        file->lost++;
        /* The rest of the line is dropped instead of buffered, so that a full
         * disk cannot exhaust memory. */
        file->torn = file->torn || done > 0;
        /* Report the loss after a later write succeeds, because a warning would
         * fail now too. */
        return;
    }
    log_file_trouble(file, unrotated, trouble);
}

bool log_file_send_to_journal(struct log_file *file,
                              const struct log_line *line,
                              const struct log_text *text,
                              struct log_trouble *trouble)
{
    int code;

    do {
        code = log_journal_send(file->journal_fd, line, text);
    } while (code == EAGAIN && wait_for_reader(file, true));
    if (code != 0 && clock_mono_ns() >= file->journal_warning_due_ns) {
        file->journal_warning_due_ns = clock_mono_ns() + WORD_NS;
        trouble->journal_errno = code;
    }
    return code == 0;
}
