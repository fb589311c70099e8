/* Writing a log's lines to a file or stream, and beginning a new file where
 * one is full. */
#include "log_file.h"

#include "chorad/base/clock.h"
#include "chorad/base/mem.h"
#include "chorad/base/units.h"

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

/* A full file that can't be renamed is not tried at each line. */
#define RETRY_NS (10 * NS_PER_S)
#define WORD_NS (60 * NS_PER_S)
/* Other backups of the same millisecond, at most. */
#define NAME_TRIES 1000
/* So long a second, in all, is waited for a reader that is only slow. */
#define TIMEOUT_NS (20 * NS_PER_MS)
#define TIMEOUT_EVERY_NS NS_PER_S

static int open_append(const char *path, mode_t mode)
{
    int fd;

    /* O_APPEND, so that lines of several processes, or of a tool that cuts the
     * file, don't overwrite each other. */
    do {
        fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, mode);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

/* The directories above the file, open to all as lumberjack makes them. */
static void make_dirs_above(const char *path)
{
    char *copy = mem_strdup(path);

    for (char *p = copy + 1; copy[0] != '\0' && *p != '\0'; p++) {
        if (*p != '/')
            continue;
        *p = '\0';
        (void)mkdir(copy, 0755);
        *p = '/';
    }
    free(copy);
}

/* Somebody has to read it, but for files on disk and a few devices. */
static size_t piece_bytes(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 && !S_ISREG(st.st_mode) ? PIPE_BUF : 0;
}

/* A terminal says that it takes something, and keeps the writer waiting with
 * the rest of a line. Opened anew it doesn't; the descriptor that we were given
 * is others', too. */
static void open_terminal(struct log_file *file, const char *name)
{
    char path[32];
    int fd;

    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", file->fd);
    fd = open(path, O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    /* Another user's, as behind su, but the one that we were started from. */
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

int log_file_open(struct log_file *file, const char *output,
                  const struct log_rotation *rotation)
{
    struct stat st;

    *file = (struct log_file){0};
    if (strcmp(output, "stderr") == 0 || strcmp(output, "default") == 0)
        return open_stream(file, "stderr", STDERR_FILENO);
    if (strcmp(output, "stdout") == 0)
        return open_stream(file, output, STDOUT_FILENO);
    if (rotation != NULL)
        make_dirs_above(output);
    file->fd = open_append(output, rotation != NULL ? 0600 : 0644);
    if (file->fd < 0)
        return err_errno(NULL, errno, "%s", output);
    file->path = mem_strdup(output);
    file->piece = piece_bytes(file->fd);
    /* A pipe or a device has no size and no older files. */
    if (rotation != NULL && fstat(file->fd, &st) == 0 && S_ISREG(st.st_mode)) {
        file->rotation = *rotation;
        file->size = (uint64_t)st.st_size;
        log_mill_start(output, rotation);
    }
    return 0;
}

void log_file_close(struct log_file *file)
{
    if (file->path != NULL)
        (void)close(file->fd);
    free(file->path);
    *file = (struct log_file){.fd = -1};
}

/* ---- rotation ---- */

/* rename would replace it without a word. */
static bool is_name_taken(const char *name)
{
    char *gz = mem_printf("%s.gz", name);
    struct stat st;
    /* In this order: the compressed copy is there before the file goes. */
    bool taken = lstat(name, &st) == 0 || lstat(gz, &st) == 0;

    free(gz);
    return taken;
}

/* A name that no other file has or has had: two may become full in one
 * millisecond, or the clock may be set back. */
static char *free_name(struct log_file *file)
{
    int64_t now = (int64_t)(clock_wall_ns() / NS_PER_MS);
    int64_t first = now > file->last_ms ? now : file->last_ms + 1;

    for (int64_t i = 0; i < NAME_TRIES; i++) {
        char *name =
            log_backup_path(file->path, first + i, file->rotation.local_time);

        file->last_ms = first + i;
        if (!is_name_taken(name))
            return name;
        free(name);
    }
    return NULL;
}

/* The new file has the owner and the mode of the old one. */
static int open_alike(const struct log_file *file)
{
    struct stat old = {.st_mode = 0600};
    bool known = fstat(file->fd, &old) == 0;
    int fd = open_append(file->path, old.st_mode & 0777);

    if (fd >= 0 && known) {
        (void)fchmod(fd, old.st_mode & 0777);
        if (fchown(fd, old.st_uid, old.st_gid) != 0)
            errno = 0; /* then it is for the one who runs the server */
    }
    return fd;
}

/* The old file is given up only when there is a new one. */
static int rotate_file(struct log_file *file)
{
    char *backup = free_name(file);
    bool moved;
    int err = 0;
    int fd = -1;

    if (backup == NULL)
        return ERR_EXISTS;
    moved = rename(file->path, backup) == 0;
    /* Another process has taken it away: a new one is needed all the same. */
    if (moved || errno == ENOENT)
        fd = open_alike(file);
    if (fd < 0)
        err = err_errno(NULL, errno, "%s", file->path);
    if (fd < 0 && moved)
        (void)rename(backup, file->path);
    free(backup);
    if (fd < 0)
        return err;
    (void)close(file->fd);
    file->fd = fd;
    file->size = 0;
    file->torn = false;
    log_mill_start(file->path, &file->rotation);
    return 0;
}

/* An empty file takes a line of any length: a new one would be no better. */
static int rotate_if_full(struct log_file *file, size_t len)
{
    uint64_t now;
    int err;

    if (file->rotation.max_bytes == 0 || file->size == 0 ||
        file->size + len <= file->rotation.max_bytes)
        return 0;
    now = clock_mono_ns();
    /* The lines go on into the full file: a log that is too long is better than
     * one with a gap. */
    if (now < file->retry_ns)
        return 0;
    err = rotate_file(file);
    if (err < 0)
        file->retry_ns = now + RETRY_NS;
    return err;
}

/* ---- lines ---- */

/* False: its patience is at an end. A terminal that others write to refuses,
 * though it says that there is room. */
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

/* Who logs may be the loop: it hardly waits for whoever reads the log. */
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

    while (done < len && takes_more(file)) {
        size_t part = len - done < most ? len - done : most;
        ssize_t n = write(file->fd, data + done, part);

        /* A line is one write, so that another process's can't get into it;
         * only a full disk or a reader makes it more. */
        if (n < 0 && (errno == EINTR ||
                      (errno == EAGAIN && wait_for_reader(file, true))))
            continue;
        if (n <= 0)
            break;
        done += (size_t)n;
    }
    return done;
}

/* Behind a part of a line, what follows begins on a line of its own. */
static bool mend_line(struct log_file *file)
{
    if (file->torn && write_bytes(file, "\n", 1) == 1) {
        file->torn = false;
        file->size++;
    }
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

void log_file_write(struct log_file *file, const char *data, size_t len,
                    struct log_trouble *trouble)
{
    int unrotated = rotate_if_full(file, len);
    size_t done = mend_line(file) ? write_bytes(file, data, len) : 0;

    file->size += done;
    if (done < len) {
        file->lost++;
        /* The rest of this line is dropped, not kept: memory must not fill up
         * because a disk is full. */
        file->torn = file->torn || done > 0;
        return; /* nor could more be said here */
    }
    log_file_trouble(file, unrotated, trouble);
}
