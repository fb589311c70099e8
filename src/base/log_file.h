/* Writes log lines to one file or stream. Private to base. */
#ifndef CHORAD_BASE_LOG_FILE_H
#define CHORAD_BASE_LOG_FILE_H

#include "chorad/base/err.h"
#include "log_line.h"

#include <sys/types.h>

struct log_file {
    int fd;
    char *path; /* NULL: an inherited stream, which is never closed */
    /* most bytes per write, each after a poll; 0: a regular file */
    size_t piece;
    void *rotation; /* the rotator's state; NULL: never rotated */
    int (*before_write)(void *state, const char *path, int *fd, size_t len);
    uint64_t lost;         /* lines that could not be written */
    bool torn;             /* the last line was only partly written */
    uint64_t next_word_ns; /* earliest time of the next warning */
    uint64_t timeout_ns;   /* when `waited_ns` is next reset */
    uint64_t waited_ns;    /* time spent waiting for a slow reader */
    bool is_stderr;        /* the output "stderr" or "default" */
    bool
        is_journal; /* `fd` is stderr, for lines that the journal does not accept */
    int journal_fd;
    uint64_t journal_warning_due_ns;
};

/* Problems with an output, which the caller logs after writing the line. */
struct log_trouble {
    uint64_t lost;     /* lines dropped before this one */
    int unrotated;     /* error of a failed rotation, or 0 */
    int journal_errno; /* why a line did not reach the journal; 0: it did */
    char where[256];   /* the path, or the stream */
};

/* Opens "stderr", "stdout", "default", "systemd/journal" or a path for appending.
 * `rotator` opens the path unless it is NULL; then the mode is 0644.
 * ERR_* of open(2). */
int log_file_open(struct log_file *file, const char *output,
                  const struct log_rotator *rotator);
void log_file_close(struct log_file *file);

/* Whether the output is a regular file that was opened by its path. */
bool log_file_can_reopen(const struct log_file *file);
/* Switches such an output to the file that has its path now. A missing file is created with
 * the mode of the old one. After an error, the old file stays open. */
int log_file_reopen(struct log_file *file, struct errmsg *msg);

/* Writes a line of `len` bytes, rotating the file first if it is full. A
 * regular file normally gets one write(2); any other output gets pieces of at
 * most PIPE_BUF bytes. The rest of a line that cannot be written, or that the
 * reader does not accept in time, is dropped. If rotation fails, the file grows
 * and rotation is retried later. Waits only for a rotation's file operations,
 * or about 20 ms per second for a reader. `trouble` is filled at most once a
 * minute. */
void log_file_write(struct log_file *file, const char *data, size_t len,
                    struct log_trouble *trouble);

/* Sends a line to the journal, and waits at most as long as for any other reader. False
 * if the journal did not accept it. `trouble` is filled once a minute at most. */
bool log_file_send_to_journal(struct log_file *file,
                              const struct log_line *line,
                              const struct log_text *text,
                              struct log_trouble *trouble);

#endif
